import { getMasterName } from "../../cluster/view.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import { endExpiredPause } from "../actions/sentinel-timing/pause-timing.ts";
import { appendHistory, withLease, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { fetchSentinelVoterIds } from "../events/sentinel-events.ts";
import { listPromotionCandidates } from "../history/promotion-choice.ts";
import { assertOperationAllowed, requireSnapshotMaster, withoutOwnOperation } from "../preconditions.ts";
import { toHistoryDurations, type FailoverTimings, type WriteGap } from "./failover-marks.ts";
import type { Operation } from "../verb.ts";
import { executeDrill, type DrillExecution } from "./practise.ts";
import type { DrillEvent } from "./record.ts";
import { createMasterFailureSteps, type ProcessFault } from "./scenario.ts";

export interface FailoverTestRequest {
  fault: ProcessFault;
  /** The master that the user was shown: if another one is named by now, the test is refused. */
  master: NodeId;
}

/** The findings of a test of the failover. */
export interface FailoverTestResult {
  cluster: string;
  fault: ProcessFault;
  /** Another node is master, takes writes, and the old one is back as its replica. */
  ok: boolean;
  before: NodeId;
  /** The master at the end; null when no failover came in time. */
  after: NodeId | null;
  epochBefore: number | null;
  epochAfter: number | null;
  timings: FailoverTimings;
  writes: WriteGap & {
    acknowledged: number;
    /** Acknowledged, and not on the master at the end. Null when they could not be read back. */
    lost: number | null;
  };
  /** The parts of the cluster that are still missing when the old master did not come back in time. */
  missing: string[];
  events: { ms: number; sentinel: NodeId; event: string; message: string }[];
}

/** The cluster as the user is shown it before the test. Throws when the test is not allowed now. */
export async function prepareFailoverTest(
  ctx: Context,
): Promise<{ master: NodeId; voters: Map<string, NodeId> }> {
  const action = `testing the failover of ${ctx.topology.name}`;
  const snapshot = await observeCluster(ctx);
  assertOperationAllowed(ctx, snapshot, { operation: "testFailover" }, action);
  return {
    master: requireSnapshotMaster(ctx, snapshot, action).id,
    voters: await fetchSentinelVoterIds(ctx),
  };
}

export interface FailoverTestPlan {
  master: NodeId;
  /** Run ids of the Sentinels, by which their votes name them. */
  voters: Record<string, NodeId>;
  /** The steward would ask a Sentinel at once. */
  fast: boolean;
}

/** `onEvent` gets what the Sentinels say as they say it, with who they are. */
export function createFailoverTestOperation(
  onEvent: (event: DrillEvent, plan: FailoverTestPlan) => void,
): Operation<{ fault: ProcessFault }, FailoverTestPlan, FailoverTestResult> {
  return {
    propose: async (ctx, { fault }) => {
      const { name, production, failover } = ctx.topology;
      const { master, voters } = await prepareFailoverTest(ctx);
      const fast = fault !== "hang" && failover.fast && (await ctx.runtime.getSupervisorStatus()).running;
      return {
        plan: { master, voters: Object.fromEntries(voters), fast },
        question: production
          ? { text: `${name} is marked as production.`, answer: "name" }
          : { text: `Make the master of ${name} fail?`, answer: "yes" },
      };
    },
    run: (ctx, { fault }, plan, signal) =>
      testFailover(ctx, { fault, master: plan.master }, (event) => onEvent(event, plan), signal),
  };
}

/**
 * The drill of a master that fails, for a look at what its clients see: with one of them, also in a cluster that is not whole,
 * and without a verdict. `onEvent` gets what the Sentinels say as they say it.
 *
 * Whatever happens, also when `signal` aborts, the fault is taken back before this returns or throws.
 */
export async function testFailover(
  ctx: Context,
  { fault, master: expectedMaster }: FailoverTestRequest,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
): Promise<FailoverTestResult> {
  const action = `testing the failover of ${ctx.topology.name}`;
  const forwardEvent = (event: DrillEvent) => {
    if (event.kind === "sentinel") onEvent(event);
    // A user who interrupts the test wants to know what becomes of the master.
    if (event.kind === "heal" && signal.aborted) ctx.report(`${event.node ?? ""} ${event.text}`);
  };
  return withLease(
    ctx,
    "test-failover",
    "practise",
    async (lease) => {
      await endExpiredPause(ctx, "vedette test-failover");
      const before = withoutOwnOperation(await observeCluster(ctx));
      assertOperationAllowed(ctx, before, { operation: "testFailover" }, action);
      const master = requireSnapshotMaster(ctx, before, action);
      if (master.id !== expectedMaster) {
        throw new VedetteError(
          `${action}: the master was ${expectedMaster} and is now ${master.id}; nothing was touched`,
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
  { spec, observer, completed, missing, timings, gap }: DrillExecution,
): Promise<FailoverTestResult> {
  const { before, master: oldMaster } = spec;
  const { workload } = observer;
  const finalSnapshot = await observeCluster(ctx);
  const after = getMasterName(finalSnapshot);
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

/** Writes a failover that happened into the history. */
async function appendFailoverHistory(
  ctx: Context,
  { after, before, epochAfter, fault, timings, writes }: FailoverTestResult,
  { spec, startedAt, monotonicStart, faultAt }: DrillExecution,
): Promise<void> {
  if (after === null) return;
  await appendHistory(ctx, {
    kind: "failover",
    from: before,
    to: after,
    epoch: epochAfter,
    cause: `test-failover (${fault}): ${writes.lost ?? "unknown"} of ${writes.acknowledged} acknowledged writes lost`,
    faultAt: Math.round(startedAt + faultAt - monotonicStart),
    durationsMs: toHistoryDurations({ ...timings, writeGapMs: writes.gapMs }),
    candidates: listPromotionCandidates(before, spec.before, spec.before),
    by: "vedette test-failover",
  });
}
