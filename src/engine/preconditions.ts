import { pollLastValue, pollUntil } from "../base/clock.ts";
import { checkPreconditions, type OperationToCheck } from "../cluster/preconditions/check-preconditions.ts";
import { checkClusterIsManaged } from "../cluster/preconditions/preconditions.ts";
import {
  isWritableMaster,
  createSnapshotWithTopology,
  type OperationRefusal,
} from "../cluster/cluster-view.ts";
import {
  getForeignListenerHint,
  listNodesWithAddressTaken,
  describeForeignListeners,
} from "../cluster/advice/foreign-listeners.ts";
import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import { listChangedPeerSettings } from "../runtimes/shared/node-config/access-settings.ts";
import { UsageError, VedetteError, createRefusalError } from "../base/errors.ts";
import { advise, setting, vedette } from "../base/remedy.ts";
import { APPLY_BY_RESTART_ADVICE, UNDO_FOR_RESTORE_ADVICE } from "../config/drift-advice.ts";
import { listAllNodes, type NodeId, type RedisNode } from "../config/topology.ts";
import { loadContextForRunningNodes, requireNode, type Context } from "./context.ts";
import { observeCluster } from "./observe-cluster.ts";
import { isRestoreComplete, RESTORE_RECORD } from "../state/restore-record.ts";
import { PASSWORD_ROTATION_RECORD } from "../state/rotation-record.ts";
import { canBeRunning } from "../cluster/status/host-status.ts";
import { checkHostsAvailable, type RequiredNodes } from "../cluster/preconditions/unavailable-hosts.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";

/**
 * Throws `PreconditionError` with the reason and a remediation if `intent` is not allowed in the observed
 * state.
 */
export function assertOperationAllowed(
  ctx: Context,
  snapshot: Snapshot,
  intent: OperationToCheck,
  activity: string,
): void {
  throwIfRefused(checkPreconditions(ctx.topology, snapshot, intent), activity);
}

/**
 * Throws if a different cluster is listening on this cluster's addresses. Use it in operations that have no
 * `OperationToCheck`, or that would otherwise wait first.
 */
export async function assertManagedCluster(ctx: Context, activity: string): Promise<void> {
  throwIfRefused(
    checkClusterIsManaged(createSnapshotWithTopology(ctx.topology, await observeCluster(ctx))),
    activity,
  );
}

/** How long a host's agent may be silent before an operation is refused, in ms. A busy host replies late. */
const AGENT_REPLY_TIMEOUT_MS = 4_000;

/**
 * Throws if a host is unreachable and was not excluded, or if the operation needs an excluded host. Call it before
 * planning, because a plan cannot tell a process on such a host from a stopped one. Does nothing without `hosts`.
 *
 * @param required the nodes that the operation acts on
 */
export async function assertHostsAvailable(
  { topology, runtime, clock }: Context,
  activity: string,
  required: RequiredNodes = [],
): Promise<void> {
  if (!RUNTIME_TRAITS[topology.runtime].hasHostAgents) return;
  const processes = await pollLastValue(
    () => runtime.nodes.inspect(),
    (last) => last.every(({ state, isExcluded }) => state !== "unknown" || isExcluded),
    { timeoutMs: AGENT_REPLY_TIMEOUT_MS, stretches: true, intervalMs: 200, clock },
  );
  throwIfRefused(checkHostsAvailable(topology, processes, required), activity);
}

/**
 * Thrown when the cluster does not meet an operation's preconditions. Nothing was changed, so the operation
 * can be retried.
 */
export class PreconditionError extends VedetteError {}

function throwIfRefused(refusal: OperationRefusal | null, activity: string): void {
  if (refusal === null) return;
  throw new PreconditionError(`${activity}: ${refusal.reason}; nothing was changed`, {
    code: "REFUSED",
    next: refusal.next,
  });
}

/**
 * Throws if there is no managed process to stop but a foreign process listens on the configured addresses;
 * the error names its owner. Running managed nodes may always be stopped.
 */
export function assertStopTargetsManagedNodes(
  { topology }: Context,
  snapshot: Snapshot,
  only?: NodeId,
): void {
  const isTarget = ({ node }: { node: NodeId }) => only === undefined || node === only;
  const foreign = listNodesWithAddressTaken(snapshot).filter(isTarget);
  const isRunning = [...snapshot.nodes, ...snapshot.sentinels].filter(isTarget).some(canBeRunning);
  if (foreign.length === 0 || isRunning) return;
  const target = only ?? `cluster ${topology.name}`;
  const message = `stopping ${target}: ${target} is not running; ${describeForeignListeners(foreign)}; nothing was changed`;
  throw new VedetteError(message, { next: getForeignListenerHint(foreign[0]) });
}

/**
 * Observes the running cluster before nodes are stopped. Waits for a node that has only just started, because
 * it cannot report its data until it listens.
 */
export async function observeBeforeStop(ctx: Context): Promise<Snapshot> {
  const running = await loadContextForRunningNodes(ctx);
  let snapshot = await observeCluster(running);
  const areAllListening = async () => {
    if (snapshot.nodes.every(({ cause }) => cause !== "starting")) return true;
    snapshot = await observeCluster(running);
    return false;
  };
  await pollUntil(areAllListening, {
    timeoutMs: LISTEN_TIMEOUT_MS,
    stretches: true,
    intervalMs: 50,
    clock: ctx.clock,
  });
  return snapshot;
}

const LISTEN_TIMEOUT_MS = 5_000;

/**
 * Throws if a node to be stopped is unreachable and its memory may hold the only copy of data that its next
 * start would not load. The check is skipped while the master is reachable, because replicas hold no data of
 * their own.
 */
export async function assertStopKeepsData(
  { runtime }: Context,
  snapshot: Snapshot,
  stopping: readonly NodeId[],
): Promise<void> {
  const { nodes, master } = snapshot;
  const reachable = nodes.filter(({ state }) => state === "up");
  const isMaster = ({ node, role }: RedisStatus) =>
    master === null ? role === "master" : node === master.node;
  if (reachable.some(isMaster)) return;
  const unreachable = nodes.filter(
    (status) => stopping.includes(status.node) && canBeRunning(status) && status.state === "unreachable",
  );
  for (const { node, reason } of unreachable) {
    if (await runtime.effectiveConfig.persistsOnShutdown(node)) continue;
    throw createRefusalError(
      `stopping ${node}: cannot verify that all its data is on disk, because the node is running but unreachable: ${reason}`,
      advise`wait until ${node} responds or another node is master (see ${vedette`status`}), or run ${vedette`stop ${node} --force`} and lose any data that is not on disk`,
    );
  }
}

/** Throws if a port, data directory or container name that these nodes need is already in use. */
export async function assertNoResourceConflicts(
  { runtime, topology }: Context,
  nodes: readonly NodeId[],
): Promise<void> {
  if (runtime.conflicts === null) return; // each node has its own address and volume
  const conflicts = await runtime.conflicts.findStartBlockers(nodes);
  if (conflicts.length === 0) return;
  throw new VedetteError(
    `starting cluster ${topology.name}: required resources are already in use\n${conflicts.map((line) => `  ${line}`).join("\n")}`,
    {
      next: advise`stop the processes that use them, or change ${setting("redis.port")} and ${setting("sentinel.port")}; no process was started`,
    },
  );
}

/**
 * Throws if a new port for a running node is already in use. Ports that the cluster itself currently holds
 * are not checked.
 */
export async function assertNewPortsFree(ctx: Context): Promise<void> {
  const running = await loadContextForRunningNodes(ctx);
  const ownPorts = new Set(listAllNodes(running.topology).map(({ port }) => port));
  const moved = listAllNodes(ctx.topology).filter(({ port }) => !ownPorts.has(port));
  await assertNoResourceConflicts(
    ctx,
    moved.map(({ id }) => id),
  );
}

/**
 * Throws if a restore was interrupted. Nodes must not start with a partial data set, or with old data on one
 * node and restored data on another.
 */
export async function assertNoInterruptedRestore({ runtime, topology }: Context): Promise<void> {
  const record = await runtime.store.read(RESTORE_RECORD);
  if (record === null || isRestoreComplete(record)) return;
  const problem = `starting cluster ${topology.name}: the restore of ${record.source} was interrupted`;
  const drift = await runtime.stateDirectory.describeAddressDrift();
  if (drift !== null)
    throw createRefusalError(
      `${problem}, and ${drift}`,
      runtime.stateDirectory.adviseOnChangedDefaults() ?? UNDO_FOR_RESTORE_ADVICE,
    );
  throw createRefusalError(
    problem,
    advise`run ${vedette`restore --resume`} to continue the restore, or ${vedette`restore --rollback`} to return to the previous data`,
  );
}

/**
 * Refuses addresses, authentication or TLS settings that differ from those of the running nodes. They must change on
 * all nodes together, because a node with other settings could neither replicate from its peers nor serve them.
 * @param running the nodes whose passwords and CA are compared with the configuration
 * @throws {UsageError} that names the changed settings
 */
export async function assertAccessSettingsUnchanged(
  { runtime }: Context,
  activity: string,
  running: readonly NodeId[],
): Promise<void> {
  const refuse = (reason: string) =>
    new UsageError(`${activity}: ${reason}; nothing was changed`, {
      next: runtime.stateDirectory.adviseOnChangedDefaults() ?? APPLY_BY_RESTART_ADVICE,
    });
  const drift = await runtime.stateDirectory.describeAddressDrift();
  if (drift !== null) throw refuse(drift);
  const isRotating = (await runtime.store.read(PASSWORD_ROTATION_RECORD)) !== null;
  const pending = await Promise.all(running.map((id) => runtime.config.getPendingChanges(id)));
  const settings = listChangedPeerSettings(pending.flat(), isRotating);
  if (settings.length > 0)
    throw refuse(
      `${settings.join(" and ")} changed, but the cluster is still running with the previous settings`,
    );
}

/** Throws if every running node rejects the configured password. They accept it in every phase of a rotation. */
export async function assertPasswordAccepted(ctx: Context, activity: string): Promise<void> {
  const { nodes, sentinels } = await observeCluster(ctx);
  const running = [...nodes, ...sentinels].filter(({ pid }) => pid !== null);
  if (running.length === 0 || running.some(({ authError }) => !authError)) return;
  throw createRefusalError(
    `${activity}: the cluster is running, but its nodes reject the configured password`,
    advise`if you changed the password, run ${vedette`restart --all-at-once`} to apply it to all nodes (reads and writes stop for a few seconds)`,
  );
}

/**
 * Removes the running operation from a snapshot that was taken under the caller's own lease, so that it does
 * not fail the caller's preconditions.
 */
export function withoutOwnOperation(snapshot: Snapshot): Snapshot {
  return { ...snapshot, operation: null };
}

/**
 * Returns the Redis node that a majority of the Sentinels reports as master, and throws if there is none.
 * Call it after `assertOperationAllowed` has accepted the snapshot.
 */
export function requireMajorityMasterNode(ctx: Context, snapshot: Snapshot, activity: string): RedisNode {
  const id = snapshot.master?.node ?? null;
  const node = id === null ? null : requireNode(ctx.topology, id);
  if (node?.kind === "redis") return node;
  throw new VedetteError(
    `${activity}: no node of ${ctx.topology.name} is reported as master by a majority of the Sentinels`,
    {
      next: advise`run ${vedette`sentinel-status`} for details`,
    },
  );
}

/**
 * Refuses to force a master where that would create a second one. Forcing is only for a cluster without a
 * live master.
 * @throws {VedetteError} if a master exists or the node is a Sentinel
 */
export async function assertForceMasterAllowed(ctx: Context, forcedNode: NodeId): Promise<void> {
  const activity = `starting with ${forcedNode} as master`;
  if (requireNode(ctx.topology, forcedNode).kind === "sentinel")
    throw new VedetteError(`${activity}: ${forcedNode} is a Sentinel, not a data node`);
  const { nodes, master: reportedMaster } = await observeCluster(ctx);
  if (reportedMaster !== null && reportedMaster.node === null)
    throw new VedetteError(
      `${activity}: the Sentinels are running and report ${reportedMaster.host}:${reportedMaster.port} as master, which is not a node of this cluster`,
      {
        next: advise`run ${vedette`switchover --to ${forcedNode}`}; if that master is permanently gone, run ${vedette`down`} first and retry`,
      },
    );
  const master = nodes.find((each) => each.node === reportedMaster?.node);
  if (master === undefined || !isWritableMaster(master)) return;
  throw new VedetteError(
    `${activity}: ${master.node} is already running as master; forcing another master would lose its recent writes`,
    { next: advise`to change the master without losing writes, run ${vedette`switchover --to NODE`}` },
  );
}
