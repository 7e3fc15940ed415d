import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import { pollLastValue, pollUntil } from "../../../base/clock.ts";
import { checkPreconditions } from "../../../cluster/preconditions/check-preconditions.ts";
import { checkSwitchoverTarget } from "../../../cluster/failover/failover-candidates.ts";
import { isExternalMaster } from "../../../cluster/status/external-master.ts";
import { createSnapshotWithTopology, getReportedMasterIdOrAddress } from "../../../cluster/cluster-view.ts";
import type { Address, Snapshot } from "../../../cluster/snapshot.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { getCredentialsForAddress } from "../../../redis/access.ts";
import { connect } from "../../../redis/connection.ts";
import {
  PING_PERIOD_DIRECTIVE,
  SWITCHOVER_PING_PERIOD_SECONDS,
} from "../../../runtimes/shared/node-config/temporary-overrides.ts";
import {
  resolveConnectTarget,
  findNode,
  type ClusterNode,
  type NodeId,
  type RedisNode,
} from "../../../config/topology.ts";
import { withoutOwnOperation } from "../../../engine/preconditions.ts";
import { requireNode, withPooledConnections, type Context } from "../../../engine/context.ts";
import { observeServers, observeCluster } from "../../../engine/observe-cluster.ts";
import { listRunningProxyAddresses } from "../../../engine/proxy-probe.ts";
import { FAILOVER_COMMAND_TIMEOUT_MS } from "../promotion/propagate-failover.ts";
import { runCoordinatedFailover } from "./coordinated-failover.ts";
import { checkCoordination } from "./coordination-check.ts";
import { runPausedFailover } from "./paused-failover.ts";
import { computeSwitchoverPriorities } from "./plan-switchover.ts";
import { restoreChangedSettings } from "./restore-settings.ts";
import { selectFailoverSentinel } from "./switchover-decision.ts";
import { setSwitchoverSetting, requireRunningSwitchover } from "./switchover-record.ts";
import { SWITCHOVER_RECORD, type MasterMoveMeasurements } from "../../../state/switchover-record.ts";
import type { StepOf } from "../../../engine/steps.ts";
import { renewReplicationErrorBaseline } from "../../../engine/actions/replication-errors.ts";

type MoveMasterStep = StepOf<"move-master">;

/**
 * The timeout of one command to the old master. It may outlast the write pause: the failover is requested only in time,
 * and after that, giving up would only delay the demotion.
 */
const COMMAND_TIMEOUT_MS = 1_000;
/**
 * How long the old master must not start as master. The failover may still be in progress if this process
 * exits.
 */
const RESTART_HOLD_MS = 60_000;
const AGREEMENT_TIMEOUT_MS = 5_000;
/** A Sentinel reopens a closed link within one ping period (`sentinelReconnectInstance`). */
const RECONNECT_TIMEOUT_MS = 3_000;

/**
 * Runs the critical section of a switchover: prepares the nodes, moves the master role, and waits for the
 * Sentinels to agree. It uses `runCoordinatedFailover` where that is supported and safe, and otherwise
 * `runPausedFailover`.
 *
 * Both are safe even if this process dies. On failure it throws without restoring anything; see
 * `concludeSwitchover`.
 */
export async function moveMaster(ctx: Context, step: MoveMasterStep): Promise<void> {
  const snapshot = withoutOwnOperation(await observeAfterReconnect(ctx, step.to));
  assertPlanStillValid(ctx, snapshot, step);
  const to = requireRedisNode(ctx, step.to);
  const leader = selectFailoverSentinel(snapshot, to.id);
  if (leader === null) throw new VedetteError("requesting a failover: no Sentinel is responding");
  const proxies = await listRunningProxyAddresses(ctx);
  const coordination = await checkCoordination(ctx, snapshot, {
    ...step,
    leader,
    hasProxy: proxies.length > 0,
  });
  if (findNode(ctx.topology, step.from) !== null)
    await ctx.runtime.holds.set(step.from, ctx.clock.now() + RESTART_HOLD_MS, "a switchover is in progress");
  const address = resolveConnectTarget(ctx.topology, snapshot.master);
  const access = isExternalMaster(snapshot, snapshot.master)
    ? ctx.access
    : getCredentialsForAddress(ctx.topology, snapshot.master, ctx.access);
  const connectToMaster = () =>
    connect({ ...address, ...access, timeoutMs: stretchTimeout(COMMAND_TIMEOUT_MS) });
  const connection = await connectToMaster();
  try {
    if (isExternalMaster(snapshot, snapshot.master)) await renewReplicationErrorBaseline(ctx, connection);
    await suspendMinReplicas(ctx, to);
    // Suspend replication PINGs: one that the promoted replica never received would force a full resync.
    // A coordinated failover suspends them itself (`replicationCron`).
    if (coordination === null)
      await setSwitchoverSetting(ctx, step.from, PING_PERIOD_DIRECTIVE, SWITCHOVER_PING_PERIOD_SECONDS);
    const state = { ...step, leader, connection, connectToMaster, to, snapshot, proxies };
    const moveAndConfirm = async (pooledCtx: Context) => {
      const moved =
        coordination === null
          ? await runPausedFailover(pooledCtx, state)
          : await runCoordinatedFailover(pooledCtx, state, coordination);
      await confirmMove(pooledCtx, to, moved);
    };
    await withPooledConnections(
      ctx,
      listPropagationTargets(ctx, snapshot),
      moveAndConfirm,
      FAILOVER_COMMAND_TIMEOUT_MS,
    );
  } finally {
    connection.close();
  }
}

/**
 * Observes the cluster, and waits briefly if the preferred replica is ineligible, as it is while a Sentinel reconnects
 * to it. Does not wait for a replica that is down or has lost its preferred priority in a restart.
 */
function observeAfterReconnect(ctx: Context, to: NodeId): Promise<Snapshot> {
  const isSettled = (snapshot: Snapshot) =>
    snapshot.nodes.find(({ node }) => node === to)?.priority !== 1 ||
    checkSwitchoverTarget(createSnapshotWithTopology(ctx.topology, snapshot), to) === null;
  const pollOptions = { timeoutMs: RECONNECT_TIMEOUT_MS, stretches: true, intervalMs: 100, clock: ctx.clock };
  return pollLastValue(() => observeCluster(ctx), isSettled, pollOptions);
}

/**
 * Reports and records the move, and waits for the Sentinels. If another host has failed, the write blocks until this
 * process loses the lease and exits, so nothing else waits for it.
 */
async function confirmMove(ctx: Context, to: RedisNode, moved: MasterMoveMeasurements): Promise<void> {
  const record = await requireRunningSwitchover(ctx);
  ctx.report(`${moved.promoted} is now master`);
  let isSaved = false;
  const save = async () => {
    await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, moved });
    isSaved = true;
  };
  const settle = async () => {
    await waitForSentinelAgreement(ctx, record.from);
    if (moved.promoted === to.id) await waitForMinReplicas(ctx, to);
    // The next step restores the settings and reports failures, but it may never run.
    if (!isSaved) await restoreChangedSettings(ctx, record);
  };
  for (const result of await Promise.allSettled([save(), settle()]))
    if (result.status === "rejected") throw result.reason;
}

/**
 * Throws if the master has changed or the switchover is no longer allowed. This is the last check before
 * writes are paused.
 */
function assertPlanStillValid(
  ctx: Context,
  snapshot: Snapshot,
  { from, to }: MoveMasterStep,
): asserts snapshot is Snapshot & { master: Address } {
  const activity = `switching over ${ctx.topology.name}`;
  if (getReportedMasterIdOrAddress(snapshot) !== from) {
    throw new VedetteError(
      `${activity}: the master changed from ${from} to ${getReportedMasterIdOrAddress(snapshot) ?? "none"}`,
    );
  }
  const refusal = checkPreconditions(ctx.topology, snapshot, {
    operation: "switchover",
    to,
    lastMoveAt: null,
  });
  if (refusal !== null) throw new VedetteError(`${activity}: ${refusal.reason}`, { next: refusal.next });
  // A replica that restarts loses its temporary priority, so Sentinel could promote another one.
  const priorities = computeSwitchoverPriorities(ctx.topology, snapshot, to);
  const changed = snapshot.nodes.find(
    ({ node, priority }) => priority !== (priorities.get(node) ?? priority),
  );
  if (changed !== undefined)
    throw new VedetteError(
      `${activity}: the replica-priority of ${changed.node} has changed, so Sentinel might not promote ${to}`,
      {
        next: advise`run ${vedette`status`}, then retry the command`,
      },
    );
}

function requireRedisNode(ctx: Context, id: NodeId): RedisNode {
  const node = requireNode(ctx.topology, id);
  if (node.kind === "redis") return node;
  throw new VedetteError(`switching over ${ctx.topology.name}: ${id} is a Sentinel, not a data node`);
}

function listPropagationTargets({ topology }: Context, { nodes, sentinels }: Snapshot): ClusterNode[] {
  const reachable = [...sentinels.filter(({ up }) => up), ...nodes.filter(({ role }) => role === "replica")];
  return reachable.flatMap(({ node }) => findNode(topology, node) ?? []);
}

/**
 * Waits until a majority of the Sentinels reports a new master. Until then, only the restart hold keeps the
 * old one from starting as master.
 */
async function waitForSentinelAgreement(ctx: Context, from: string): Promise<void> {
  const hasNewMaster = async () =>
    ![null, undefined, from].includes((await observeServers(ctx, ctx.connections)).master?.node);
  const pollOptions = { timeoutMs: AGREEMENT_TIMEOUT_MS, stretches: true, intervalMs: 20, clock: ctx.clock };
  if ((await pollUntil(hasNewMaster, pollOptions)) !== null) return;
  throw new VedetteError(
    `waiting for the Sentinels: no majority reported a master other than ${from} within ${AGREEMENT_TIMEOUT_MS / 1000} s`,
    { code: "TIMEOUT" },
  );
}

// Clients reach the new master within milliseconds of its promotion, and the other replicas a few
// milliseconds later. With `min-replicas-to-write`, it would reject all writes in between.

/**
 * Disables `min-replicas-to-write` on the candidate. It is restored with the switchover's other temporary
 * settings.
 */
async function suspendMinReplicas(ctx: Context, { id, minReplicas }: RedisNode): Promise<void> {
  if (minReplicas.toWrite > 0) await setSwitchoverSetting(ctx, id, "min-replicas-to-write", "0");
}

/**
 * Waits until the new master has enough replicas for `min-replicas-to-write` to be restored without rejecting
 * writes. Waits at most `min-replicas-max-lag`, for which Redis also accepts writes after losing its
 * replicas, so the setting's guarantee still holds.
 */
async function waitForMinReplicas(ctx: Context, { id, minReplicas }: RedisNode): Promise<void> {
  const { toWrite, maxLag } = minReplicas;
  if (toWrite === 0) return;
  const hasEnoughReplicas = async () => {
    const status = (await observeServers(ctx, ctx.connections)).nodes.find(({ node }) => node === id);
    return (status?.connectedReplicas ?? 0) >= toWrite;
  };
  await pollUntil(hasEnoughReplicas, { timeoutMs: maxLag * 1_000, intervalMs: 20, clock: ctx.clock });
}
