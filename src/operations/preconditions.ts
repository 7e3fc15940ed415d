import { pollUntil } from "../clock.ts";
import { checkPreconditions, type OperationIntent } from "../cluster/can.ts";
import { checkClusterIsManaged } from "../cluster/conditions.ts";
import { isWritableMaster, createClusterView, type OperationRefusal } from "../cluster/view.ts";
import { getForeignListenerHint, listDisplacedNodes, describeForeignListeners } from "../cluster/foreign.ts";
import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import { NOT_LISTENING_YET_REASON } from "../cluster/trouble.ts";
import type { ConfChange } from "../render/merge-conf.ts";
import { needsAccessMigration } from "../runtimes/way-in.ts";
import { UsageError, VedetteError, createRefusalError } from "../errors.ts";
import { APPLY_LIVE_ADVICE } from "../topology/apply-way.ts";
import { canKeepLegacyAccess, describeExposure } from "../topology/exposure.ts";
import { listAllNodes, type NodeId, type RedisNode } from "../topology/model.ts";
import { loadEffectiveContext, requireNode, type Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import { LEGACY_ACCESS_RECORD } from "../runtimes/old-way.ts";
import { RESTORE_RECORD } from "../runtimes/restore-record.ts";
import { ROTATION_RECORD } from "../runtimes/rotation-record.ts";

/** Throws with the reason and what to do first when `intent` is not allowed on what was seen. */
export function assertOperationAllowed(
  ctx: Context,
  snapshot: Snapshot,
  intent: OperationIntent,
  activity: string,
): void {
  throwIfRefused(checkPreconditions(ctx.topology, snapshot, intent), activity);
}

/** Throws when another cluster answers in place of ours: for what has no intent of its own, or would wait first. */
export async function assertManagedCluster(ctx: Context, activity: string): Promise<void> {
  throwIfRefused(checkClusterIsManaged(createClusterView(ctx.topology, await observeCluster(ctx))), activity);
}

/** The cluster is not as an operation needs it, and nothing was touched: it may be tried again. */
export class PreconditionError extends VedetteError {}

function throwIfRefused(refusal: OperationRefusal | null, activity: string): void {
  if (refusal === null) return;
  throw new PreconditionError(`${activity}: ${refusal.reason}; nothing was touched`, { next: refusal.next });
}

/**
 * A user who stops what runs here, and means what answers at these addresses, is told whose that is. Nodes of ours may be
 * stopped whoever else has taken an address.
 */
export function assertManagedForStop({ topology }: Context, snapshot: Snapshot, only?: NodeId): void {
  const isTarget = ({ node }: { node: NodeId }) => only === undefined || node === only;
  const foreign = listDisplacedNodes(snapshot).filter(isTarget);
  const isRunning = [...snapshot.nodes, ...snapshot.sentinels]
    .filter(isTarget)
    .some(({ pid }) => pid !== null);
  if (foreign.length === 0 || isRunning) return;
  const target = only ?? `cluster ${topology.name}`;
  const message = `stopping ${target}: it does not run; ${describeForeignListeners(foreign)}; nothing was touched`;
  throw new VedetteError(message, { next: getForeignListenerHint(foreign[0]?.foreign) });
}

/** A snapshot of the nodes to be stopped. A node that has only just started cannot say yet what it holds: it is waited for until it can. */
export async function observeBeforeStop(ctx: Context): Promise<Snapshot> {
  const running = await loadEffectiveContext(ctx);
  let snapshot = await observeCluster(running);
  const areAllListening = async () => {
    if (snapshot.nodes.every(({ reason }) => reason !== NOT_LISTENING_YET_REASON)) return true;
    snapshot = await observeCluster(running);
    return false;
  };
  await pollUntil(areAllListening, { timeoutMs: LISTEN_TIMEOUT_MS, intervalMs: 50, clock: ctx.clock });
  return snapshot;
}

const LISTEN_TIMEOUT_MS = 5_000;

/**
 * Throws when a node that is to be stopped answers nobody, and its memory may have the only copy of data that its next start
 * would not find. Beside a master that answers the others have nothing of their own.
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
    ({ node, state, pid }) => stopping.includes(node) && pid !== null && state === "unreachable",
  );
  for (const { node, reason } of unreachable) {
    if (await runtime.persistsOnShutdown(node)) continue;
    throw createRefusalError(
      `stopping ${node}: it runs and cannot be asked whether all its data is on disk: ${reason}`,
      `wait until it answers or another node is master (vedette status); vedette stop ${node} --force ends it with what is on disk`,
    );
  }
}

/** Throws when somebody else has a port that these nodes need, their data, or a container of their name. */
export async function assertNoResourceConflicts(
  { runtime, topology }: Context,
  nodes: readonly NodeId[],
): Promise<void> {
  const conflicts = await runtime.findStartBlockers(nodes);
  if (conflicts.length === 0) return;
  throw new VedetteError(
    `starting cluster ${topology.name}: others have what it needs\n${conflicts.map((line) => `  ${line}`).join("\n")}`,
    { next: "stop their owners, or set redis.port and sentinel.port to others; nothing was started" },
  );
}

/** The same for nodes of a running cluster that are to have other ports: those that they have now are their own, and still taken. */
export async function assertNewPortsFree(ctx: Context): Promise<void> {
  const forwarders = (await ctx.runtime.store.read(LEGACY_ACCESS_RECORD))?.doors ?? []; // which the steward has, and gives up
  const ownPorts = new Set(
    [...listAllNodes((await loadEffectiveContext(ctx)).topology), ...forwarders].map(({ port }) => port),
  );
  const moved = listAllNodes(ctx.topology).filter(({ port }) => !ownPorts.has(port));
  await assertNoResourceConflicts(
    ctx,
    moved.map(({ id }) => id),
  );
}

/**
 * Refuses to keep legacy access under other settings than those for which it was checked. For example, the passwordless user of a loopback
 * cluster must not survive a change to a network `bind`.
 *
 * @throws UsageError if legacy access is enabled and listen addresses, authentication or TLS have changed since
 */
export async function assertLegacyAccessUnchanged({ runtime, topology }: Context): Promise<void> {
  const legacyAccess = await runtime.store.read(LEGACY_ACCESS_RECORD);
  if (legacyAccess === null || legacyAccess.over || canKeepLegacyAccess(topology, legacyAccess)) return;
  throw new UsageError(
    `starting cluster ${topology.name}: the previous ports or users of an access migration are still enabled, and vedette.yaml now has other access settings (${describeExposure(topology)}); nothing was touched`,
    { next: "undo the edit, run vedette up --finish, then repeat the edit" },
  );
}

/** Nodes must not start on half of a data set, nor with one node's old and another one's new data. */
export async function assertNoInterruptedRestore({ runtime, topology }: Context): Promise<void> {
  const record = await runtime.store.read(RESTORE_RECORD);
  if (record === null || record.phase === "done") return;
  throw createRefusalError(
    `starting cluster ${topology.name}: the restore of ${record.what} was cut short`,
    "vedette restore --resume goes on with it, vedette restore --rollback brings the old data back",
  );
}

/**
 * Throws when what runs lets others in than the topology says, or otherwise: that changes everywhere at once, or nowhere.
 *
 * @param pending what the topology has changed of the nodes that run
 */
export async function assertAccessSettingsMatch(
  ctx: Context,
  activity: string,
  pending: ReadonlyMap<NodeId, readonly ConfChange[]>,
): Promise<void> {
  const [first] = [...pending].filter(([, changes]) => needsAccessMigration(changes)).map(([id]) => id);
  if (first !== undefined)
    throw createRefusalError(
      `${activity}: \`security\` has changed in vedette.yaml, and ${first} runs as it was before`,
      APPLY_LIVE_ADVICE,
    );
  const { nodes, sentinels } = await observeCluster(ctx);
  const running = [...nodes, ...sentinels].filter(({ pid }) => pid !== null);
  if (running.length === 0 || running.some(({ authError }) => !authError)) return;
  throw createRefusalError(
    `${activity}: the cluster runs, and its nodes reject our password`,
    "if it was changed, vedette restart --all-at-once has all nodes take it (nobody reads or writes for some seconds)",
  );
}

/** The same for nodes that are restarted one by one. While passwords are rotated both are valid everywhere. */
export async function assertAccessSettingsUnchanged(
  ctx: Context,
  activity: string,
  running: readonly NodeId[],
): Promise<void> {
  const { runtime } = ctx;
  if ((await runtime.store.read(ROTATION_RECORD)) !== null) return;
  const pending = running.map(async (id) => [id, await runtime.getPendingChanges(id)] as const);
  await assertAccessSettingsMatch(ctx, activity, new Map(await Promise.all(pending)));
}

/** A snapshot taken under a lease of our own, without that lease: our own operation does not stand in our way. */
export function withoutOwnOperation(snapshot: Snapshot): Snapshot {
  return { ...snapshot, operation: null };
}

/** The data node that a majority names, from a snapshot in which `assertCan` has found one. */
export function requireSnapshotMaster(ctx: Context, snapshot: Snapshot, activity: string): RedisNode {
  const id = snapshot.master?.node ?? null;
  const node = id === null ? null : requireNode(ctx.topology, id);
  if (node?.kind === "redis") return node;
  throw new VedetteError(`${activity}: no majority of the Sentinels names a node of ${ctx.topology.name}`, {
    next: "vedette sentinel-status",
  });
}

/**
 * Refuses `--force-master` where it would make a second master: it is for a cluster without a living one.
 *
 * @throws VedetteError also for a Sentinel, which can be none
 */
export async function assertForceMasterAllowed(ctx: Context, forcedNode: NodeId): Promise<void> {
  const activity = `starting with ${forcedNode} as master`;
  if (requireNode(ctx.topology, forcedNode).kind === "sentinel")
    throw new VedetteError(`${activity}: it is a Sentinel`);
  const { nodes, master: reportedMaster } = await observeCluster(ctx);
  if (reportedMaster !== null && reportedMaster.node === null)
    throw new VedetteError(
      `${activity}: the Sentinels run, and name ${reportedMaster.host}:${reportedMaster.port}, which is no node of this cluster`,
      { next: `vedette switchover --to ${forcedNode}; if that server has gone for good, vedette down first` },
    );
  const master = nodes.find((each) => each.node === reportedMaster?.node);
  if (master === undefined || !isWritableMaster(master)) return;
  throw new VedetteError(
    `${activity}: ${master.node} is master and alive; forcing would lose what it has taken since`,
    { next: "leave --force-master out; to make another node master, type `vedette switchover --to NODE`" },
  );
}
