import { pollLastValue, pollUntil } from "../../clock.ts";
import { describePause } from "../../cluster/pause.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError, createRefusalError } from "../../errors.ts";
import { assertOperationAllowed, withoutOwnOperation, requireSnapshotMaster } from "../preconditions.ts";
import { withLease, withNode, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { endExpiredPause } from "../actions/sentinel-timing/pause-timing.ts";
import { isProxyRoutingToMaster } from "../inspect/proxied.ts";
import {
  toRoleTimelineRecord,
  findLongestWriteGap,
  countUnexplainedLostWrites,
  listPromotedNodes,
  findSplitBrainWrites,
  countByReason,
  computeThroughput,
} from "./figures.ts";
import type {
  DrillEvent,
  DrillRun,
  NodeAudit,
  DrillReadMetrics,
  DrillClientRouting,
  DrillWriteMetrics,
  DrillCheck,
} from "./record.ts";
import type { DrillScenario } from "./scenario.ts";
import type { DrillObserver } from "./observer.ts";
import { executeDrill, type DrillExecution } from "./practise.ts";
import { requireHealthyCluster } from "./trial.ts";
import { hasPassedDrillChecks, evaluateDrillChecks } from "./verdict.ts";
import { getMaxPersistenceDelayMs } from "./workload.ts";
import { formatLostWriteAmount } from "../../cluster/judge/lost-writes.ts";
import { readLostWrites } from "../../runtimes/lost-writes.ts";
import { NO_DATA_ACCESS } from "../../runtimes/node-data.ts";
import type { NodeId } from "../../topology/model.ts";
import { collectLostWrites, hasUncollectedWrites } from "../lost-writes/collect.ts";

export interface DrillRunRequest {
  scenario: DrillScenario;
  /** Counted from 0: another run takes other nodes in turn. */
  run: number;
  /** So many replicas must confirm a write before it counts as acknowledged; 0 for none. */
  requiredReplicas: number;
  /** Absent: sentinels. */
  through?: DrillClientRouting;
}

/** Beside two of the Sentinels' questions to their nodes: what they have not seen yet is no illness. ms. */
const HEALTH_TIMEOUT_MS = 5_000;
/** It checks twice a second, and has a moment to see a cluster that has just become whole: ms. */
const PROXY_TIMEOUT_MS = 10_000;
const BUCKET_MS = 100;
/** Replicas must have everything before they are compared with the master: ms. */
const CATCH_UP_TIMEOUT_MS = 10_000;

/**
 * Practises one failure: proves health, lets clients write and read, makes the fault, waits for the recovery, audits
 * every node, and gives a verdict. `onEvent` gets the timeline as it happens.
 *
 * Whatever happens, also when `signal` aborts, every fault is taken back before this returns or throws.
 *
 * @throws VedetteError when the cluster is not fit for it (nothing was touched then), or when it was cut short
 */
export async function runDrill(
  ctx: Context,
  { scenario, run, requiredReplicas, through = "sentinels" }: DrillRunRequest,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
): Promise<DrillRun> {
  const action = `drill ${scenario.id} on ${ctx.topology.name}`;
  return withLease(
    ctx,
    `drill ${scenario.id}`,
    // The steward is to leave a switchover alone, as outside a drill.
    scenario.id === "switchover" ? "move-master" : "practise",
    async (lease) => {
      await endExpiredPause(ctx, `vedette drill ${scenario.id}`);
      const timeoutMs = 2 * ctx.topology.sentinel.periods.info + HEALTH_TIMEOUT_MS;
      const before = withoutOwnOperation(await requireHealthyCluster(ctx, action, timeoutMs));
      assertNotPaused(before, action);
      if (through === "proxy") await assertProxyReachesMaster(ctx, action);
      if (scenario.requirements.includes("candidate"))
        assertOperationAllowed(ctx, before, { operation: "testFailover" }, action);
      const master = requireSnapshotMaster(ctx, before, action);
      const observerOptions = { keyNamespace: "drill", isDetailed: true, requiredReplicas, through };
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
  throw createRefusalError(`${action}: ${describePause(pause, observedAt)}`, "vedette resume");
}

async function assertProxyReachesMaster(ctx: Context, action: string): Promise<void> {
  const reachesMaster = () => isProxyRoutingToMaster(ctx);
  if (await pollUntil(reachesMaster, { timeoutMs: PROXY_TIMEOUT_MS, intervalMs: 100, clock: ctx.clock }))
    return;
  throw createRefusalError(
    `${action}: the proxy does not lead to the master`,
    "vedette ps, then vedette logs redis-proxy",
  );
}

/** The measurements, and the verdict. */
async function buildDrillRun(
  ctx: Context,
  scenario: DrillScenario,
  execution: DrillExecution,
  signal: AbortSignal,
): Promise<DrillRun> {
  const { spec, observer, startedAt, monotonicStart, monotonicEnd, completed } = execution;
  const { before, master, action } = spec;
  const { lostAt, ...audited } = await auditNodes(ctx, execution);
  const evidence = { ...audited, alert: (await execution.alert?.waitForResult(observer, signal)) ?? null };
  const checks = [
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

/** Compares every node with what was acknowledged, and works the figures out. */
async function auditNodes(
  ctx: Context,
  { spec, observer, faultAt, backedUpAt, missing, timings }: DrillExecution,
) {
  const { master: oldMaster } = spec;
  const { workload } = observer;
  const finalSnapshot = await observeAfterCatchUp(ctx, workload.roleKey);
  const master = finalSnapshot.master?.node ?? null;
  const acknowledged = workload.listAcknowledgedWrites().map((write) => write.at);
  const onMaster = master === null ? null : await workload.auditNode(master);
  const nodes = await Promise.all(
    finalSnapshot.nodes.map(async ({ node, role, link }): Promise<NodeAudit> => {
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
    promotedUnhealed: listPromotedNodes(
      observer.switches.filter(({ at }) => at < observer.healedAt),
      oldMaster.id,
      null,
    ),
    marks: timings,
    writes,
    reads: computeReadMetrics(observer, lostWriteIds),
    secondMaster: findSplitBrainWrites(observer.accepted, observer.switches),
    nodes,
    missing,
  };
}

/** A lost write is never to be read: it says nothing of how stale a replica is. */
function computeReadMetrics({ workload }: DrillObserver, lost: ReadonlySet<string>): DrillReadMetrics {
  const { collectReads, unanswered } = workload.collectReads();
  const counted = collectReads.filter(({ key, number }) => !lost.has(`${key} ${number}`));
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
): Pick<DrillRun, "events" | "throughput" | "lanes"> {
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
      // A bucket begins with the fault: what was before it and what came after are not mixed.
      {
        from: firstFaultAt - BUCKET_MS * Math.floor((firstFaultAt - from) / BUCKET_MS),
        to,
        zeroAt: firstFaultAt,
      },
      BUCKET_MS,
    ),
    lanes: roleTimelines.map((roleTimeline) =>
      toRoleTimelineRecord(roleTimeline.node, roleTimeline.periods, { to, zeroAt: firstFaultAt }),
    ),
  };
}

/** A look at the cluster once every replica has what the master has. */
async function observeAfterCatchUp(ctx: Context, key: string): Promise<Snapshot> {
  const snapshot = await observeCluster(ctx);
  const id = snapshot.master?.node ?? null;
  if (id === null) return snapshot;
  const replicas = snapshot.nodes.filter((node) => node.role === "replica" && node.state === "up").length;
  try {
    await withNode(ctx, id, async (redis) => {
      await redis.call("SET", key, "audit", "EX", 60);
      await redis.callWithTimeout(2 * CATCH_UP_TIMEOUT_MS, "WAIT", replicas, CATCH_UP_TIMEOUT_MS);
    });
  } catch {
    // Then the audit itself tells what is missing where.
  }
  return observeCluster(ctx);
}

/** Longer than the steward seeks where they begin (`isSought`). It may be collecting, too, and one has to wait for the other: ms. */
const COLLECT_TIMEOUT_MS = 20_000;

/**
 * The cost of a drill to others: writes of theirs that its failover dropped, and that are kept. None is told when there are none.
 *
 * @param old the master that was replaced; null when none was
 */
export async function checkDroppedClientWrites(
  ctx: Context,
  oldMaster: NodeId | null,
  action: string,
  since: number,
): Promise<DrillCheck[]> {
  if (ctx.runtime.data === NO_DATA_ACCESS) return [];
  const collect = async () => {
    await collectLostWrites(ctx, action);
    // It passes over a node that its look has missed, and one of which it is not known yet where its successor left it.
    return oldMaster !== null && (await hasUncollectedWrites(ctx, oldMaster))
      ? `the files of ${oldMaster} are not read yet`
      : null;
  };
  const pendingReason = await pollLastValue(
    () => collect().catch(describeError),
    (last) => last === null,
    { timeoutMs: COLLECT_TIMEOUT_MS, intervalMs: 200, clock: ctx.clock },
  );
  const checks = (await readLostWrites(ctx.runtime.store))
    .filter(({ at }) => at >= since)
    .map(({ id, node, ...lost }) =>
      createDroppedCheck(
        `${formatLostWriteAmount(lost)} of ${node}`,
        `vedette lost-writes ${id} shows them, and --apply puts them back`,
      ),
    );
  if (pendingReason === null || oldMaster === null) return checks;
  return [
    ...checks,
    createDroppedCheck(`not known: ${pendingReason}`, "vedette lost-writes tells once they are read"),
  ];
}

function createDroppedCheck(measured: string, expected: string): DrillCheck {
  return { id: "dropped", what: "writes of others that the failover dropped", expected, measured, ok: null };
}
