import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollLastValue, pollUntil } from "../../base/clock.ts";
import { describeFailoverPause } from "../../cluster/failover/failover-pause.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError, createRefusalError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import {
  assertOperationAllowed,
  withoutOwnOperation,
  requireMajorityMasterNode,
} from "../../engine/preconditions.ts";
import { withLease, withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { endExpiredFailoverPause } from "../../engine/actions/pause-timing.ts";
import { isProxyRoutingToMaster } from "../../engine/proxy-probe.ts";
import {
  toNodeRolePeriods,
  findLongestWriteGap,
  countUnexplainedLostWrites,
  listPromotedNodes,
  findSplitBrainWrites,
  countByReason,
  computeThroughput,
} from "./drill-metrics.ts";
import type {
  DrillEvent,
  DrillRunResult,
  PostDrillNodeState,
  DrillReadMetrics,
  DrillClientRouting,
  DrillWriteMetrics,
  DrillCheck,
} from "./drill-results.ts";
import type { DrillScenario } from "./drill-scenario.ts";
import type { DrillObserver } from "./drill-observer.ts";
import { executeDrill, type RawDrillResults } from "./execute-drill.ts";
import { requireHealthyCluster } from "./drill-step-runner.ts";
import { hasPassedDrillChecks, evaluateDrillChecks } from "./drill-checks.ts";
import { getMaxPersistenceDelayMs } from "./drill-workload.ts";
import { formatLostWriteAmount } from "../lost-writes/describe-losses.ts";
import { readFailoverLog } from "../../state/failover-log.ts";
import { readLostWrites } from "../../state/lost-writes-store.ts";
import type { NodeId } from "../../config/topology.ts";
import { collectLostWrites } from "../lost-writes/collect-lost-writes.ts";

export interface DrillRunRequest {
  scenario: DrillScenario;
  /** The zero-based index of the run. Successive runs target different nodes. */
  run: number;
  /** The number of replicas that must confirm a write before it counts as acknowledged; 0 for none. */
  requiredReplicas: number;
  /** How the clients find the master; defaults to `sentinels`. */
  through?: DrillClientRouting;
}

/**
 * How long to wait for a healthy cluster, in ms, in addition to two Sentinel `INFO` periods. The Sentinels'
 * view can lag by that much without any fault.
 */
const HEALTH_TIMEOUT_MS = 5_000;
/**
 * How long to wait for the proxy to route to the master of a cluster that has just recovered, in ms. The
 * proxy checks twice per second.
 */
const PROXY_TIMEOUT_MS = 10_000;
const BUCKET_MS = 100;
/** How long replicas may take to catch up before they are compared with the master, in ms. */
const CATCH_UP_TIMEOUT_MS = 10_000;

/**
 * Runs one drill: checks the cluster's health, starts clients, injects the fault, waits for recovery, audits
 * every node and evaluates the result.
 *
 * Every fault is reverted before this function returns or throws, even if `signal` aborts.
 * @param onEvent receives the timeline events as they happen
 * @throws VedetteError if a precondition fails (the cluster is unchanged) or the drill is interrupted
 */
export async function runDrill(
  ctx: Context,
  { scenario, run, requiredReplicas, through = "sentinels" }: DrillRunRequest,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
): Promise<DrillRunResult> {
  const action = `drill ${scenario.id} on ${ctx.topology.name}`;
  return withLease(
    ctx,
    `drill ${scenario.id}`,
    // The supervisor must not interfere with a switchover, just as outside a drill.
    scenario.id === "switchover" ? "move-master" : "drill",
    async (lease) => {
      await endExpiredFailoverPause(ctx, `vedette drill ${scenario.id}`);
      const timeoutMs = 2 * ctx.topology.sentinel.periods.info + stretchTimeout(HEALTH_TIMEOUT_MS);
      const before = withoutOwnOperation(await requireHealthyCluster(ctx, action, timeoutMs));
      assertNotPaused(before, action);
      if (before.isObserverStarved === true)
        throw createRefusalError(
          `${action}: this host is overloaded, so the drill would measure its own delays`,
          "stop other work on this host, or raise its CPU limit",
        );
      if (through === "proxy") await assertProxyReachesMaster(ctx, action);
      if (scenario.requirements.includes("candidate"))
        assertOperationAllowed(ctx, before, { operation: "testFailover" }, action);
      const master = requireMajorityMasterNode(ctx, before, action);
      const observerOptions = { requiredReplicas, through };
      const { steps, alert } = scenario;
      const spec = { steps, alert, before, master, action, run, lease, observerOptions };
      return executeDrill(ctx, spec, onEvent, signal, (execution) =>
        buildDrillRun(ctx, scenario, execution, signal),
      );
    },
    signal,
  );
}

function assertNotPaused({ pause, observedAt }: Snapshot, action: string): void {
  if (pause === null) return;
  throw createRefusalError(
    `${action}: ${describeFailoverPause(pause, observedAt)}`,
    advise`run ${vedette`resume`} to end the pause`,
  );
}

async function assertProxyReachesMaster(ctx: Context, action: string): Promise<void> {
  const reachesMaster = () => isProxyRoutingToMaster(ctx);
  if (
    await pollUntil(reachesMaster, {
      timeoutMs: PROXY_TIMEOUT_MS,
      stretches: true,
      intervalMs: 100,
      clock: ctx.clock,
    })
  )
    return;
  throw createRefusalError(
    `${action}: the proxy is not routing connections to the master`,
    advise`run ${vedette`status`} and ${vedette`logs redis-proxy`} to check the proxy`,
  );
}

/** Computes the metrics of a finished drill and evaluates its checks. */
async function buildDrillRun(
  ctx: Context,
  scenario: DrillScenario,
  execution: RawDrillResults,
  signal: AbortSignal,
): Promise<DrillRunResult> {
  const { spec, observer, startedAt, monotonicStart, monotonicEnd, completed } = execution;
  const { before, master, action } = spec;
  const { lostAt, ...audited } = await auditNodes(ctx, execution);
  const evidence = { ...audited, alert: (await execution.alert?.waitForResult(observer, signal)) ?? null };
  const checks = [
    ...execution.diagnoses,
    ...evaluateDrillChecks(scenario, ctx.topology.slo, { ...evidence, completed }),
    ...(await checkDroppedClientWrites(
      ctx,
      audited.promoted.length > 0 ? master.id : null,
      action,
      startedAt,
    )),
  ];
  return {
    scenario: scenario.id,
    ok: hasPassedDrillChecks(checks),
    startedAt,
    durationMs: Math.round(monotonicEnd - monotonicStart),
    before: { master: master.id, epoch: before.epoch },
    ...evidence,
    checks,
    caveat: [scenario.caveat, observer.workload.caveat].filter(Boolean).join(" ") || null,
    ...buildTimeline(observer, monotonicStart, monotonicEnd, lostAt),
  };
}

/** Compares every node with the acknowledged writes and computes the metrics. */
async function auditNodes(
  ctx: Context,
  { spec, observer, faultAt, backedUpAt, missing, timings }: RawDrillResults,
) {
  const { master: oldMaster } = spec;
  const { workload } = observer;
  const finalSnapshot = await observeAfterCatchUp(ctx, workload.roleKey);
  const master = finalSnapshot.master?.node ?? null;
  const acknowledged = workload.listAcknowledgedWrites().map((write) => write.at);
  const onMaster = master === null ? null : await workload.auditNode(master);
  const nodes = await Promise.all(
    finalSnapshot.nodes.map(async ({ node, role, link }): Promise<PostDrillNodeState> => {
      const count = node === master ? onMaster : await workload.auditNode(node);
      return { node, role, link, missing: count?.missing.length ?? null };
    }),
  );
  const safeAt = backedUpAt ?? observer.firstFaultAt - getMaxPersistenceDelayMs(ctx.topology);
  const gap = findLongestWriteGap(acknowledged, observer.firstFaultAt);
  const failed = workload.listFailedWrites().filter((write) => write.at >= observer.firstFaultAt);
  const writes: DrillWriteMetrics = {
    writers: workload.writerCount,
    acknowledged: acknowledged.length,
    failed: countByReason(failed.map((write) => write.reason)),
    confirmedBy: workload.requiredReplicas,
    lost: onMaster?.missing.length ?? null,
    lostOnDisk: onMaster?.missing.filter((write) => write.at < safeAt).length ?? null,
    lostReplicated: onMaster && countUnexplainedLostWrites(onMaster.missing, oldMaster, faultAt),
    duplicated: onMaster?.duplicates ?? null,
    gapMs: gap?.ms ?? null,
    gapFromMs: gap === null ? null : observer.toTimelineMs(gap.from),
  };
  const lostWriteIds = new Set(onMaster?.missing.map((write) => `${write.key} ${write.number}`));
  return {
    lostAt: onMaster?.missing.map((write) => write.at) ?? [],
    after: { master, epoch: finalSnapshot.epoch },
    promoted: listPromotedNodes(observer.switches, oldMaster.id, master),
    promotedDuringFault: listPromotedNodes(
      observer.switches.filter(({ at }) => at < observer.healedAt),
      oldMaster.id,
      null,
    ),
    timings,
    writes,
    reads: computeReadMetrics(observer, lostWriteIds),
    secondMaster: findSplitBrainWrites(observer.accepted, observer.switches),
    nodes,
    missing,
  };
}

/**
 * Computes the read metrics. Excludes reads of lost writes, which never appear and so do not measure replica
 * staleness.
 */
function computeReadMetrics({ workload }: DrillObserver, lost: ReadonlySet<string>): DrillReadMetrics {
  const { reads, unanswered } = workload.collectReads();
  const counted = reads.filter(({ key, number }) => !lost.has(`${key} ${number}`));
  return {
    reads: counted.length,
    stale: counted.filter((read) => read.staleMs > 0).length,
    maxStaleMs: counted.reduce((max, read) => Math.max(max, read.staleMs), 0),
    unanswered,
  };
}

function buildTimeline(
  observer: DrillObserver,
  from: number,
  to: number,
  lost: readonly number[],
): Pick<DrillRunResult, "events" | "throughput" | "roleTimelines"> {
  const { firstFaultAt, workload, timelines: roleTimelines } = observer;
  const acknowledged = workload.listAcknowledgedWrites().map((write) => write.at);
  const failed = workload.listFailedWrites().map((write) => write.at);
  return {
    events: observer.events
      .filter(({ at }) => at >= firstFaultAt)
      .toSorted((a, b) => a.at - b.at)
      .map(({ at, event }) => ({ ms: observer.toTimelineMs(at), ...event })),
    throughput: computeThroughput(
      { acknowledged, lost, failed: failed.filter((at) => at >= firstFaultAt) },
      // Align a bucket boundary with the fault, so that no bucket mixes writes from before and after it.
      {
        from: firstFaultAt - BUCKET_MS * Math.floor((firstFaultAt - from) / BUCKET_MS),
        to,
        zeroAt: firstFaultAt,
      },
      BUCKET_MS,
    ),
    roleTimelines: roleTimelines.map((roleTimeline) =>
      toNodeRolePeriods(roleTimeline.node, roleTimeline.periods, { to, zeroAt: firstFaultAt }),
    ),
  };
}

/** Waits for the replicas to catch up with the master, then returns a snapshot of the cluster. */
async function observeAfterCatchUp(ctx: Context, key: string): Promise<Snapshot> {
  const snapshot = await observeCluster(ctx);
  const id = snapshot.master?.node ?? null;
  if (id === null) return snapshot;
  const replicas = snapshot.nodes.filter((node) => node.role === "replica" && node.state === "up").length;
  try {
    await withNodeConnection(ctx, id, async (redis) => {
      await redis.call("SET", key, "audit", "EX", 60);
      await redis.callWithTimeout(2 * CATCH_UP_TIMEOUT_MS, "WAIT", replicas, CATCH_UP_TIMEOUT_MS);
    });
  } catch {
    // Ignore the error: the audit reports which node lacks which writes.
  }
  return observeCluster(ctx);
}

/**
 * How long to wait for the drill's failovers to be checked, in ms. This exceeds `EVIDENCE_WAIT_MS`. The supervisor
 * may also be checking them, and the two must take turns.
 */
const COLLECT_TIMEOUT_MS = 20_000;

/**
 * Returns informational checks for the writes of other clients that the drill's failovers lost, and for the failovers
 * for which that is unknown. Returns none if it is proven that no such write was lost.
 *
 * @param oldMaster the master that was replaced; null if there was no failover
 */
export async function checkDroppedClientWrites(
  ctx: Context,
  oldMaster: NodeId | null,
  action: string,
  since: number,
): Promise<DrillCheck[]> {
  const { store } = ctx.runtime;
  const listUnknown = async () =>
    (await readFailoverLog(store)).filter(
      ({ at, from, answer }) => at >= since && answer === "unknown" && [oldMaster, null].includes(from),
    );
  const collect = async () => {
    await collectLostWrites(ctx, action);
    return (await listUnknown()).find(({ state }) => state === "pending")?.reason ?? null;
  };
  const pendingReason = await pollLastValue(
    () => collect().catch(describeError),
    (last) => last === null || oldMaster === null,
    { timeoutMs: COLLECT_TIMEOUT_MS, stretches: true, intervalMs: 200, clock: ctx.clock },
  );
  const checks = (await readLostWrites(store))
    .filter(({ at }) => at >= since)
    .map((lost) =>
      createDroppedCheck(
        `${formatLostWriteAmount(lost)} on ${lost.node}`,
        `run ${formatAdvice(vedette`lost-writes ${lost.id}`)} to list them, and add --apply to replay them`,
      ),
    );
  const reason = pendingReason ?? (await listUnknown()).findLast(({ state }) => state === "open")?.reason;
  if (reason === undefined || oldMaster === null) return checks;
  return [
    ...checks,
    createDroppedCheck(`unknown: ${reason}`, `run ${formatAdvice(vedette`lost-writes`)} for details`),
  ];
}

function createDroppedCheck(measured: string, expected: string): DrillCheck {
  return {
    id: "dropped",
    description: "writes from other clients lost in the failover",
    expected,
    measured,
    ok: null,
  };
}
