import { masterName } from "../../cluster/view.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import { endPause } from "../actions/sentinel-timing/pause-timing.ts";
import { tellHistory, underLease, type Context } from "../context.ts";
import { look } from "../look.ts";
import { votersOf } from "../events/sentinel-events.ts";
import { candidatesFor } from "../history/promotion-choice.ts";
import { assertCan, namedMaster, withoutOwnOperation } from "../preconditions.ts";
import { durationsOf, type FailoverMarks, type WriteGap } from "./failover-marks.ts";
import type { Verb } from "../verb.ts";
import { practise, type Practised } from "./practise.ts";
import type { DrillEvent } from "./record.ts";
import { masterFails, type Failure } from "./scenario.ts";

export interface FailoverRequest {
  fault: Failure;
  /** The master that the user was shown: if another one is named by now, the test is refused. */
  master: NodeId;
}

/** The findings of a test of the failover. */
export interface FailoverTest {
  cluster: string;
  fault: Failure;
  /** Another node is master, takes writes, and the old one is back as its replica. */
  ok: boolean;
  before: NodeId;
  /** The master at the end; null when no failover came in time. */
  after: NodeId | null;
  epochBefore: number | null;
  epochAfter: number | null;
  marks: FailoverMarks;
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
export async function beforeFailoverTest(
  ctx: Context,
): Promise<{ master: NodeId; voters: Map<string, NodeId> }> {
  const doing = `testing the failover of ${ctx.topology.name}`;
  const snapshot = await look(ctx);
  assertCan(ctx, snapshot, { operation: "testFailover" }, doing);
  return { master: namedMaster(ctx, snapshot, doing).id, voters: await votersOf(ctx) };
}

export interface FailoverPlan {
  master: NodeId;
  /** Run ids of the Sentinels, by which their votes name them. */
  voters: Record<string, NodeId>;
  /** The steward would ask a Sentinel at once. */
  fast: boolean;
}

/** `onEvent` gets what the Sentinels say as they say it, with who they are. */
export function failoverTestVerb(
  onEvent: (event: DrillEvent, plan: FailoverPlan) => void,
): Verb<{ fault: Failure }, FailoverPlan, FailoverTest> {
  return {
    propose: async (ctx, { fault }) => {
      const { name, production, failover } = ctx.topology;
      const { master, voters } = await beforeFailoverTest(ctx);
      const fast = fault !== "hang" && failover.fast && (await ctx.runtime.steward()).running;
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
  { fault, master: shown }: FailoverRequest,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
): Promise<FailoverTest> {
  const doing = `testing the failover of ${ctx.topology.name}`;
  const tell = (event: DrillEvent) => {
    if (event.kind === "sentinel") onEvent(event);
    // A user who interrupts the test wants to know what becomes of the master.
    if (event.kind === "heal" && signal.aborted) ctx.report(`${event.node ?? ""} ${event.text}`);
  };
  return underLease(
    ctx,
    "test-failover",
    "practise",
    async (lease) => {
      await endPause(ctx, "vedette test-failover");
      const before = withoutOwnOperation(await look(ctx));
      assertCan(ctx, before, { operation: "testFailover" }, doing);
      const master = namedMaster(ctx, before, doing);
      if (master.id !== shown) {
        throw new VedetteError(
          `${doing}: the master was ${shown} and is now ${master.id}; nothing was touched`,
        );
      }
      const watch = { keys: "failover", closely: false, confirmBy: 0, through: "sentinels" } as const;
      const steps = masterFails(fault);
      const practice = { steps, alert: null, before, master, doing, run: 0, lease, watch };
      return practise(ctx, practice, tell, signal, async (practised) => {
        const test = await found(ctx, fault, practised);
        await remember(ctx, test, practised);
        return test;
      });
    },
    signal,
  );
}

async function found(
  ctx: Context,
  fault: Failure,
  { practice, observer, completed, missing, marks, gap }: Practised,
): Promise<FailoverTest> {
  const { before, master: old } = practice;
  const { workload } = observer;
  const end = await look(ctx);
  const after = masterName(end);
  const node = end.master?.node ?? null;
  const moved = completed && after !== null && after !== old.id;
  const lost = node === null ? null : await workload.countOn(node);
  return {
    cluster: ctx.topology.name,
    fault,
    ok: moved && node !== null && missing.length === 0,
    before: old.id,
    after: moved ? after : null,
    epochBefore: before.epoch,
    epochAfter: end.epoch,
    marks,
    writes: { ...gap, acknowledged: workload.acknowledged, lost: lost?.missing.length ?? null },
    missing,
    events: observer.heard
      .filter(({ at }) => at >= observer.zeroAt)
      .map(({ at, sentinel, event }) => ({
        ms: observer.ms(at),
        sentinel,
        event: event.channel,
        message: event.raw,
      })),
  };
}

/** Writes a failover that happened into the history. */
async function remember(
  ctx: Context,
  { after, before, epochAfter, fault, marks, writes }: FailoverTest,
  { practice, startedAt, begunAt, faultAt }: Practised,
): Promise<void> {
  if (after === null) return;
  await tellHistory(ctx, {
    kind: "failover",
    from: before,
    to: after,
    epoch: epochAfter,
    cause: `test-failover (${fault}): ${writes.lost ?? "unknown"} of ${writes.acknowledged} acknowledged writes lost`,
    faultAt: Math.round(startedAt + faultAt - begunAt),
    durationsMs: durationsOf({ ...marks, writeGapMs: writes.gapMs }),
    candidates: candidatesFor(before, practice.before, practice.before),
    by: "vedette test-failover",
  });
}
