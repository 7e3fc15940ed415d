import { pollUntil } from "../../base/clock.ts";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { formatDuration } from "../../base/units.ts";
import { getSwitchoverReadyTimeoutMs } from "../../cluster/preconditions/switchover-preconditions.ts";
import { findStrandedReplicas } from "../../cluster/versions/server-build.ts";
import {
  findConvergenceIssues,
  isIssueAbout,
  listConvergenceIssues,
  listNodeConvergenceIssues,
} from "../../cluster/availability/convergence.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import type { Advice } from "../../base/remedy.ts";
import { getPersistenceInfo } from "../../redis/info.ts";
import type { NodeId, RedisNode, Topology } from "../../config/topology.ts";
import { awaitCluster } from "../../engine/actions/await-cluster.ts";
import { waitForCompleteAof } from "../../engine/actions/persist-before-stop.ts";
import { applyTimingToAllSentinels, shortenInfoPeriod } from "../../engine/actions/sentinel-periods.ts";
import { captureCliOutput } from "../../engine/cli-subprocess.ts";
import { withLease, withNodeConnection, type Context } from "../../engine/context.ts";
import { NodeBecameMasterError, restartNode } from "./node-operations.ts";
import { computeRestartOrder } from "./plan-restart.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { PreconditionError } from "../../engine/preconditions.ts";
import { prepareSwitchover, switchover } from "../failover/switchover/switchover.ts";
import { recordProgress } from "../../engine/operation-progress.ts";
import { queryInfo } from "../../redis/connection.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import { checkNoReplicaDiverged } from "../../cluster/failover/divergence.ts";
import { ResyncLoopDetector } from "../../cluster/failover/resync-loop.ts";

interface RollingRestartOptions {
  /**
   * When to switch the master over. `last`: just before its own restart. `first`: as soon as a data node has
   * been restarted, to that node. Use `first` for a downgrade, because the older server may be unable to read
   * what the newer master sends.
   */
  switchoverTiming: "first" | "last";
  /** The remediation to suggest if the rolling restart fails partway. */
  advice: Advice;
  /** The initiator in the history, such as `vedette restart`. */
  by: string;
}

/**
 * Restarts the given nodes one at a time and returns them in restart order.
 *
 * Each restart is a separate operation that checks the cluster first. If one fails, the other nodes keep
 * serving and a new call starts over. `signal` aborts between two nodes.
 */
export async function performRollingRestart(
  ctx: Context,
  activity: string,
  nodes: readonly NodeId[],
  signal: AbortSignal,
  { switchoverTiming, advice, by }: RollingRestartOptions,
): Promise<NodeId[]> {
  const pending = new Set(nodes);
  const restarted: NodeId[] = [];
  const record = (failure?: string) =>
    recordProgress(ctx, { operation: "rolling restart", by }, [...pending], failure);
  try {
    if (pending.size > 0) await record();
    for (;;) {
      let snapshot = await waitUntilRedundant(ctx, activity, signal, pending);
      if (pending.size > 0 && (await waitForDataOnDisk(ctx, restarted.at(-1), signal)))
        snapshot = await waitUntilRedundant(ctx, activity, signal, pending);
      const next = computeRestartOrder(snapshot).find((id) => pending.has(id));
      if (next === undefined) {
        await record();
        return restarted;
      }
      const master = snapshot.master?.node ?? "";
      const earlySuccessor =
        switchoverTiming === "first"
          ? findRestartedPromotableReplica(ctx.topology, snapshot, pending)
          : undefined;
      if (next === master || (earlySuccessor !== undefined && pending.has(master))) {
        if (ctx.topology.backup.pointInTime && snapshot.archive) await catchUpArchive(ctx, signal);
        await switchOverBeforeRestart(ctx, master, signal, earlySuccessor ?? null);
        continue;
      }
      if (!(await restartUnlessMaster(ctx, next))) continue;
      pending.delete(next);
      restarted.push(next);
      if (pending.size > 0) await record();
      ctx.report(`${next} restarted (${restarted.length} of ${restarted.length + pending.size})`);
      if (ctx.topology.redis.nodes.some(({ id }) => id === next))
        await waitForRestartedReplica(ctx, activity, next, signal);
    }
  } catch (error) {
    await record(describeError(error)).catch(() => {}); // the last progress event also lists what remains
    throw new VedetteError(`${describeError(error)}; not restarted: ${[...pending].join(", ")}`, {
      cause: error,
      next: advice,
    });
  }
}

/** Includes the 2 minutes for which `vedette backup archive` waits for a run that is in progress. */
const ARCHIVE_TIMEOUT_MS = 5 * 60_000;

/**
 * Runs the archiver before the master steps down. Each restarted replica has rebuilt its AOF, so only the master's files still
 * reach back to the archive's end, and the supervisor's next run may come too late. A failure or timeout is only reported.
 */
export async function catchUpArchive(
  { topology, report }: Pick<Context, "topology" | "report">,
  signal: AbortSignal,
): Promise<void> {
  report("archiving the latest writes");
  const timeoutMs = stretchTimeout(ARCHIVE_TIMEOUT_MS);
  const deadline = AbortSignal.timeout(timeoutMs);
  try {
    await captureCliOutput(topology, ["backup", "archive", "--json"], AbortSignal.any([signal, deadline]));
  } catch (error) {
    signal.throwIfAborted();
    const cause = deadline.aborted
      ? `the archiver did not finish within ${formatDuration(timeoutMs)}`
      : describeError(error);
    report(`warning: the archive may have a gap: ${cause}`, { level: "warn" });
  }
}

/** How long the Sentinels poll at the shortened `INFO` period after a replica has restarted. */
const SENTINEL_REFRESH_TIMEOUT_MS = 2_000;

/**
 * Waits until a restarted replica is in sync, and makes the Sentinels poll it. A Sentinel that polled between
 * the sync and the end of priority 0 would otherwise not poll again for 10 s (`sentinelSendPeriodicCommands`).
 * @throws {VedetteError} if the replica makes no progress
 */
async function waitForRestartedReplica(
  ctx: Context,
  activity: string,
  id: NodeId,
  signal: AbortSignal,
): Promise<void> {
  const listClusterIssues = (observed: Snapshot) => listConvergenceIssues(ctx.topology, observed);
  const resyncs = new ResyncLoopDetector((each) => each === id);
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (observed) => listNodeConvergenceIssues(ctx.topology, observed, id),
    shouldGiveUp: (observed) => resyncs.observe(observed) !== null,
    stallTimeoutMs: SETTLE_TIMEOUT_MS,
    signal,
    reportProgress: true,
  });
  signal.throwIfAborted();
  if (missing.length > 0) throw new VedetteError(`${activity}: ${resyncs.observe(snapshot) ?? missing[0]}`);
  if (listClusterIssues(snapshot).length === 0) return;
  // Hold the lease, or the supervisor would restore the period. It does so if this process dies.
  const refresh = async () => {
    await shortenInfoPeriod(ctx);
    const isConverged = async () => listClusterIssues(await observeCluster(ctx)).length === 0;
    await pollUntil(isConverged, {
      timeoutMs: SENTINEL_REFRESH_TIMEOUT_MS,
      intervalMs: 100,
      clock: ctx.clock,
      signal,
    });
    await applyTimingToAllSentinels(ctx);
  };
  await withLease(ctx, `restart ${id}`, "change", refresh, signal);
}

/**
 * Waits until the last restarted node has a complete AOF and no node is rewriting its AOF. Returns true if it
 * had to wait.
 */
async function waitForDataOnDisk(
  ctx: Context,
  restarted: NodeId | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  const hasWaited = restarted !== undefined && (await waitForCompleteAof(ctx, restarted, signal));
  return (await waitForAofRewrites(ctx, signal)) || hasWaited;
}

/**
 * Restarts a node and returns true. Returns false if the node has been promoted since the last observation;
 * it is then restarted last.
 */
async function restartUnlessMaster(ctx: Context, id: NodeId): Promise<boolean> {
  try {
    await restartNode(ctx, id, false);
    return true;
  } catch (error) {
    if (error instanceof NodeBecameMasterError) return false;
    throw error;
  }
}

/**
 * Returns the first already restarted node that may be promoted (priority above 0), or undefined if there is
 * none yet.
 */
export function findRestartedPromotableReplica(
  topology: Topology,
  { nodes }: Snapshot,
  pending: ReadonlySet<NodeId>,
): NodeId | undefined {
  const isPromotable = (node: NodeId) =>
    topology.redis.nodes.some(({ id, priority }) => id === node && priority > 0);
  return nodes.find(({ node }) => !pending.has(node) && isPromotable(node))?.node;
}

/**
 * Switches the master over before it is restarted. Retries while the switchover is refused, because the
 * Sentinels need a moment after a previous one.
 */
export async function switchOverBeforeRestart(
  ctx: Context,
  from: NodeId,
  signal: AbortSignal,
  to: NodeId | null = null,
): Promise<void> {
  await waitForAofRewrites(ctx, signal);
  const request = {
    to,
    reason: `planned restart of ${from}`,
    by: "vedette restart",
    restartsOldMaster: true,
  };
  const runSwitchover = () => switchover(ctx, request, signal);
  // The switchover can still be refused after the precheck passed, because a Sentinel distrusts a replica
  // while it is reconnecting to it.
  const attempt = async () => {
    const isAllowed = await prepareSwitchover(ctx, to).then(
      () => true,
      () => false,
    );
    return (
      isAllowed &&
      runSwitchover().catch((error: unknown) => {
        if (error instanceof PreconditionError) return null;
        throw error;
      })
    );
  };
  const pollOptions = {
    timeoutMs: getSwitchoverReadyTimeoutMs(ctx.topology),
    intervalMs: 500,
    clock: ctx.clock,
    signal,
  };
  const { promoted } = (await pollUntil(attempt, pollOptions)) ?? (await runSwitchover());
  ctx.report(`${promoted} replaced ${from} as master`);
}

/**
 * The maximum wait for AOF rewrites. It is enough for several gigabytes, and keeps a node that rewrites
 * constantly from blocking the other restarts.
 */
const AOF_REWRITE_TIMEOUT_MS = 120_000;

/**
 * Waits until no node is rewriting its append-only file, and returns true if it had to wait.
 *
 * A restarted replica rewrites its AOF once it is in sync, after a partial or a full resync. Until that
 * finishes, its copy is not on disk. Sentinels on the same disk also stall at each failover step
 * (`sentinelFlushConfig`), which blocks all clients.
 */
export async function waitForAofRewrites(ctx: Context, signal: AbortSignal): Promise<boolean> {
  const isRewriting = (node: RedisNode) =>
    withNodeConnection(ctx, node, async (redis) => {
      const info = getPersistenceInfo(await queryInfo(redis, "persistence"));
      return info.aofRewriteInProgress === true || info.aofRewriteScheduled === true;
    }).catch(() => false); // the next step decides whether an unreachable node is a problem
  const expiresAt = ctx.clock.monotonic() + AOF_REWRITE_TIMEOUT_MS;
  let waited = false;
  for (const node of ctx.topology.redis.nodes) {
    if (!(await isRewriting(node))) continue;
    waited = true;
    ctx.report(`waiting for ${node.id} to finish its AOF rewrite`);
    const timeoutMs = Math.max(0, expiresAt - ctx.clock.monotonic());
    const pollOptions = { timeoutMs, intervalMs: 100, clock: ctx.clock, signal };
    if ((await pollUntil(async () => !(await isRewriting(node)), pollOptions)) === null && !signal.aborted)
      ctx.report(`${node.id} is still rewriting its AOF; continuing, but a switchover may take longer`);
  }
  signal.throwIfAborted();
  return waited;
}

/**
 * Waits until the cluster could survive the loss of any node, and returns the snapshot. Throws if it does not
 * get there in time.
 * @param pending the nodes that the caller will restart. Stranded replicas among them are not awaited.
 */
export async function waitUntilRedundant(
  ctx: Context,
  activity: string,
  signal: AbortSignal,
  pending: ReadonlySet<NodeId> = new Set(),
): Promise<Snapshot> {
  const listIssues = (observed: Snapshot) => {
    const stranded = findStrandedReplicas(observed).filter((id) => pending.has(id));
    return findConvergenceIssues(ctx.topology, observed)
      .filter((issue) => !isIssueAbout(issue, stranded))
      .map(({ message }) => message);
  };
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: listIssues,
    stallTimeoutMs: SETTLE_TIMEOUT_MS,
    signal,
    reportProgress: true,
  });
  signal.throwIfAborted();
  if (missing.length > 0) throw new VedetteError(`${activity}: ${missing[0]}`);
  const divergence = checkNoReplicaDiverged(snapshot);
  if (divergence !== null)
    throw new VedetteError(`${activity}: ${divergence.reason}`, { next: divergence.next });
  return snapshot;
}
