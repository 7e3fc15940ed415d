import { randomUUID } from "node:crypto";
import type { Snapshot } from "../cluster/snapshot.ts";
import { explain, VedetteError } from "../errors.ts";
import { lasts } from "../topology/span.ts";
import type { NodeId } from "../topology/model.ts";
import { assertCan, assertOurs, withoutOwnOperation } from "./preconditions.ts";
import { tellHistory, underLease, type Context } from "./context.ts";
import { look } from "./look.ts";
import { setDownAfter, afterPauseDeadlineMs, endPause } from "./actions/sentinel-timing/pause-timing.ts";
import { pauseWanted, planPause, planResume, type PauseRequest } from "./plans/plan-pause.ts";
import { run } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import type { Verb } from "./verb.ts";
import { PAUSE, type PauseRecord } from "../runtimes/notes.ts";

export interface Paused {
  record: PauseRecord;
  steps: Step[];
  /** Sentinels without a process: they are told when they start. */
  down: NodeId[];
  /** Sentinels whose down-after was not the topology's before. */
  byHand: { node: NodeId; ms: number }[];
}

/** A pause as every face tells of it. Times are ISO 8601, UTC. */
export interface PausedAnswer {
  pause: { by: string; reason: string; since: string; until: string };
  /** The down-after that the Sentinels have now: ms. */
  downAfterMs: number;
  previousDownAfterMs: PauseRecord["previous"];
  /** Sentinels without a process: they are told when they start. */
  notTold: NodeId[];
  /** Whose down-after was set by hand before: ms. */
  byHand: Paused["byHand"];
}

export const pauseVerb: Verb<PauseRequest, { steps: Step[] }, PausedAnswer> = {
  propose: async (ctx, request, isShown) => ({
    plan: { steps: isShown ? (await plan(ctx, await look(ctx), request)).steps : [] },
    question: null,
  }),
  run: async (ctx, request) => {
    const { record, down, byHand } = await pause(ctx, request);
    const { by, reason, since, until, previous } = record;
    return {
      pause: { by, reason, since: new Date(since).toISOString(), until: new Date(until).toISOString() },
      downAfterMs: Math.max(ctx.topology.sentinel.downAfterMs, until - since),
      previousDownAfterMs: previous,
      notTold: down,
      byHand,
    };
  },
};

interface ResumeRequest {
  /** Only a pause whose time is over. */
  expired: boolean;
}

/** The settings that could not be put back yet are `left`, one sentence each; `paused`: there was something to end. */
export const resumeVerb: Verb<ResumeRequest, { steps: Step[] }, { paused: boolean; left: string[] }> = {
  propose: async ({ runtime }, _, isShown) => ({
    plan: { steps: isShown && (await runtime.store.read(PAUSE)) !== null ? planResume() : [] },
    question: null,
  }),
  run: async (ctx, { expired }) => {
    const left = await (expired ? resumeExpired(ctx) : resume(ctx));
    return { paused: left !== null, left: left ?? [] };
  },
};

/** Holds failover and the steward for a while. A pause that lasts is replaced. */
export async function pause(ctx: Context, request: PauseRequest): Promise<Paused> {
  return underLease(ctx, "pause", "change", async (lease) => {
    await endPause(ctx, "vedette pause");
    const before = await ctx.runtime.store.read(PAUSE);
    const paused = await plan(ctx, withoutOwnOperation(await look(ctx)), request);
    try {
      await run(ctx, "pause", lease, paused.steps);
    } catch (error) {
      await takeBack(ctx, before, error);
    }
    await remember(ctx, paused.record);
    return paused;
  });
}

/** Ends the pause. Returns what could not be put back yet, one sentence each, and null when there was no pause. */
export async function resume(ctx: Context): Promise<string[] | null> {
  return underLease(ctx, "resume", "change", async (lease) => {
    if ((await ctx.runtime.store.read(PAUSE)) === null) return null;
    await assertOurs(ctx, `resuming ${ctx.topology.name}`);
    await run(ctx, "resume", lease, planResume());
    const left = await ctx.runtime.store.read(PAUSE);
    return left === null ? [] : endPause(ctx, "vedette resume");
  });
}

/** For the timer: puts a pause back whose time is over. Null when there is no such one. */
async function resumeExpired(ctx: Context): Promise<string[] | null> {
  const record = await ctx.runtime.store.read(PAUSE);
  if (record === null || lasts(record, ctx.clock.now())) return null;
  return underLease(ctx, "resume", "change", () =>
    endPause(ctx, "the pause's timer", afterPauseDeadlineMs(ctx.topology)),
  );
}

/** The plan that `pause` would follow now. Throws when it is not allowed; nothing was touched then. */
async function plan(ctx: Context, snapshot: Snapshot, request: PauseRequest): Promise<Paused> {
  const { topology, clock, runtime } = ctx;
  assertCan(ctx, snapshot, { operation: "pause" }, `pausing ${topology.name}`);
  const before = await runtime.store.read(PAUSE);
  const record = pauseWanted(snapshot, before, request, clock.now(), randomUUID());
  const byHand = Object.entries(record.previous).flatMap(([node, ms]) =>
    ms === null || ms === topology.sentinel.downAfterMs ? [] : [{ node, ms }],
  );
  const down = snapshot.sentinels.filter((each) => !each.up).map((each) => each.node);
  return { record, steps: planPause(topology, record), down, byHand };
}

/** A pause that only some Sentinels keep is none. What was in force before is in force again. */
async function takeBack(ctx: Context, before: PauseRecord | null, error: unknown): Promise<never> {
  if (before === null) {
    const record = await ctx.runtime.store.read(PAUSE);
    if (record !== null)
      await ctx.runtime.store.write(PAUSE, { ...record, until: ctx.clock.now(), cut: true });
    await endPause(ctx, "vedette pause");
  } else {
    await ctx.runtime.store.write(PAUSE, before);
    await ctx.runtime.timePause();
    await setDownAfter(ctx, before.until - before.since);
  }
  const state = before === null ? "nothing is paused" : "the earlier pause stays";
  throw new VedetteError(`${explain(error)}; ${state}`, {
    cause: error,
    next: "vedette sentinel-status, then pause again",
  });
}

async function remember(ctx: Context, { by, reason, since, until }: PauseRecord): Promise<void> {
  const more = since < ctx.clock.now() - 1000 ? "extended" : "asked for";
  await tellHistory(ctx, {
    kind: "pause",
    cause: `${more} by ${by}${reason === "" ? "" : `: ${reason}`}`,
    durationsMs: { length: until - since },
    by: "vedette pause",
  });
}
