import { getReportedMasterIdOrAddress } from "../../cluster/cluster-view.ts";
import { VedetteError } from "../../base/errors.ts";
import type { NodeId } from "../../config/topology.ts";
import { endExpiredFailoverPause } from "../../engine/actions/pause-timing.ts";
import { appendHistory, withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { fetchSentinelVoterIds } from "../history/sentinel-subscription.ts";
import { listPromotionCandidates } from "../history/promotion-choice.ts";
import {
  assertOperationAllowed,
  requireMajorityMasterNode,
  withoutOwnOperation,
} from "../../engine/preconditions.ts";
import { toHistoryDurations, type FailoverTimings, type WriteGap } from "./failover-timings.ts";
import type { Operation } from "../../engine/operation.ts";
import { executeDrill, type RawDrillResults } from "./execute-drill.ts";
import type { DrillEvent } from "./drill-results.ts";
import { createMasterFailureSteps, type ProcessFault } from "./drill-scenario.ts";

export interface FailoverTestRequest {
  fault: ProcessFault;
  /** The master that was shown to the user. The test is refused if the master has changed since. */
  master: NodeId;
}

/** The result of a failover test. */
export interface FailoverTestResult {
  cluster: string;
  fault: ProcessFault;
  /** True if another node is master and accepts writes, and the old master has rejoined as its replica. */
  ok: boolean;
  before: NodeId;
  /** The master after the test; null if no failover happened in time. */
  after: NodeId | null;
  epochBefore: number | null;
  epochAfter: number | null;
  timings: FailoverTimings;
  writes: WriteGap & {
    acknowledged: number;
    /**
     * The number of acknowledged writes that are missing from the final master. Null if they could not be
     * read back.
     */
    lost: number | null;
  };
  /** Descriptions of the parts of the cluster that had not recovered when the test stopped waiting. */
  missing: string[];
  events: { ms: number; sentinel: NodeId; event: string; message: string }[];
}

/**
 * Returns the current master and the Sentinels' run IDs, to show before a failover test. Throws if the test
 * is not currently allowed.
 */
export async function prepareFailoverTest(
  ctx: Context,
): Promise<{ master: NodeId; voters: Map<string, NodeId> }> {
  const action = `testing failover on ${ctx.topology.name}`;
  const snapshot = await observeCluster(ctx);
  assertOperationAllowed(ctx, snapshot, { operation: "testFailover" }, action);
  return {
    master: requireMajorityMasterNode(ctx, snapshot, action).id,
    voters: await fetchSentinelVoterIds(ctx),
  };
}

export interface FailoverTestPlan {
  master: NodeId;
  /** Maps each Sentinel's run ID, which identifies it in votes, to its node ID. */
  voters: Record<string, NodeId>;
  /** True if the supervisor is expected to request the failover immediately (`failover.onCrash`). */
  fast: boolean;
}

/**
 * Creates the operation that implements `vedette test-failover`.
 *
 * @param onEvent receives Sentinel events as they happen, with the plan that identifies the Sentinels
 */
export function createFailoverTestOperation(
  onEvent: (event: DrillEvent, plan: FailoverTestPlan) => void,
): Operation<{ fault: ProcessFault }, FailoverTestPlan, FailoverTestResult> {
  return {
    propose: async (ctx, { fault }) => {
      const { name, production, failover } = ctx.topology;
      const { master, voters } = await prepareFailoverTest(ctx);
      const fast = fault !== "hang" && failover.onCrash && (await ctx.runtime.supervisor.getStatus()).running;
      return {
        plan: { master, voters: Object.fromEntries(voters), fast },
        question: production
          ? { text: `${name} is marked as a production cluster.`, answer: "name" }
          : { text: `Inject a failure into the master of ${name}?`, answer: "yes" },
      };
    },
    run: (ctx, { fault }, plan, signal) =>
      testFailover(ctx, { fault, master: plan.master }, (event) => onEvent(event, plan), signal),
  };
}

/**
 * Makes the master fail and measures the effect on one client. Unlike a drill, it also runs on a degraded
 * cluster and checks no thresholds.
 *
 * The fault is reverted before this function returns or throws, even if `signal` aborts.
 * @param onEvent receives Sentinel events as they happen
 */
export async function testFailover(
  ctx: Context,
  { fault, master: expectedMaster }: FailoverTestRequest,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
): Promise<FailoverTestResult> {
  const action = `testing failover on ${ctx.topology.name}`;
  const forwardEvent = (event: DrillEvent) => {
    if (event.kind === "sentinel") onEvent(event);
    // After an interruption, report how the master is being restored.
    if (event.kind === "heal" && signal.aborted) ctx.report(`${event.node ?? ""} ${event.text}`);
  };
  return withLease(
    ctx,
    "test-failover",
    "drill",
    async (lease) => {
      await endExpiredFailoverPause(ctx, "vedette test-failover");
      const before = withoutOwnOperation(await observeCluster(ctx));
      assertOperationAllowed(ctx, before, { operation: "testFailover" }, action);
      const master = requireMajorityMasterNode(ctx, before, action);
      if (master.id !== expectedMaster) {
        throw new VedetteError(
          `${action}: the master changed from ${expectedMaster} to ${master.id}; nothing was changed`,
        );
      }
      const observerOptions = {
        keyNamespace: "failover",
        isDetailed: false,
        requiredReplicas: 0,
        through: "sentinels",
      } as const;
      const steps = createMasterFailureSteps(fault);
      const spec = { steps, alert: null, before, master, action, run: 0, lease, observerOptions };
      return executeDrill(ctx, spec, forwardEvent, signal, async (execution) => {
        const test = await buildTestResult(ctx, fault, execution);
        await appendFailoverHistory(ctx, test, execution);
        return test;
      });
    },
    signal,
  );
}

async function buildTestResult(
  ctx: Context,
  fault: ProcessFault,
  { spec, observer, completed, missing, timings, gap }: RawDrillResults,
): Promise<FailoverTestResult> {
  const { before, master: oldMaster } = spec;
  const { workload } = observer;
  const finalSnapshot = await observeCluster(ctx);
  const after = getReportedMasterIdOrAddress(finalSnapshot);
  const node = finalSnapshot.master?.node ?? null;
  const moved = completed && after !== null && after !== oldMaster.id;
  const lost = node === null ? null : await workload.auditNode(node);
  return {
    cluster: ctx.topology.name,
    fault,
    ok: moved && node !== null && missing.length === 0,
    before: oldMaster.id,
    after: moved ? after : null,
    epochBefore: before.epoch,
    epochAfter: finalSnapshot.epoch,
    timings,
    writes: { ...gap, acknowledged: workload.acknowledged, lost: lost?.missing.length ?? null },
    missing,
    events: observer.sentinelEvents
      .filter(({ at }) => at >= observer.firstFaultAt)
      .map(({ at, sentinel, event }) => ({
        ms: observer.toTimelineMs(at),
        sentinel,
        event: event.channel,
        message: event.raw,
      })),
  };
}

/**
 * Appends the failover to the history, if one happened. `doctor` recognizes a failed test by `FAILED` in the
 * cause.
 */
async function appendFailoverHistory(
  ctx: Context,
  { ok, after, before, epochAfter, fault, timings, writes }: FailoverTestResult,
  { spec, startedAt, monotonicStart, faultAt }: RawDrillResults,
): Promise<void> {
  if (after === null) return;
  await appendHistory(ctx, {
    kind: "failover",
    from: before,
    to: after,
    epoch: epochAfter,
    ok,
    cause: `test-failover (${fault}): ${ok ? "" : "FAILED, "}${writes.lost ?? "unknown"} of ${writes.acknowledged} acknowledged writes lost`,
    faultAt: Math.round(startedAt + faultAt - monotonicStart),
    durationsMs: toHistoryDurations({ ...timings, writeGapMs: writes.gapMs }),
    candidates: listPromotionCandidates(before, spec.before, spec.before),
    by: "vedette test-failover",
  });
}
