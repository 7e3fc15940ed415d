import type { OwnedResource } from "../runtimes/runtime.ts";
import { assertKept, assertOursToStop, lookToStop } from "./preconditions.ts";
import { underLease, type Context } from "./context.ts";
import { look } from "./look.ts";
import { keptBy, planDown, refuseLoss } from "./plans/plan-down.ts";
import { run } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import type { Verb } from "./verb.ts";
import type { Lease } from "../runtimes/cluster-store.ts";

/** `force`: kills instead of stopping cleanly. */
export const downVerb: Verb<
  { force: boolean },
  { steps: Step[] },
  { state: "down"; seconds: number; kept: string }
> = {
  // Its steps are worked out when it takes them: nobody is asked, and a look costs half a second.
  propose: async (ctx, { force }, isShown) => ({
    plan: { steps: isShown ? await stepsDown(ctx, force) : [] },
    question: null,
  }),
  run: async (ctx, { force }) => {
    const begun = ctx.clock.monotonic();
    const steps = await down(ctx, force);
    const seconds = (ctx.clock.monotonic() - begun) / 1000;
    return { state: "down", seconds, kept: keptBy(ctx.topology, steps) };
  },
};

export interface CleanPlan {
  things: OwnedResource[];
  steps: Step[];
}

/** `wasStarted`: a cluster was, from this state directory. */
export const cleanVerb: Verb<{ wasStarted: boolean }, CleanPlan, { deleted: OwnedResource[] }> = {
  propose: async (ctx, { wasStarted }) => {
    // A user who has started nothing here means the cluster that answers.
    if (!wasStarted) assertOursToStop(ctx, await look(ctx));
    const things = await ctx.runtime.ownedResources();
    if (things.length === 0) return { plan: { things, steps: [] }, question: null };
    return {
      plan: { things, steps: await stepsClean(ctx, things) },
      question: { text: "This deletes all data of the cluster, on every node.", answer: "name" },
    };
  },
  run: async (ctx, _, { things }) => {
    const clean = async (lease: Lease) => run(ctx, "clean", lease, await stepsClean(ctx, things));
    if (things.length > 0) await underLease(ctx, "clean", "stop", clean);
    return { deleted: things };
  },
};

/** The steps that `down` would take now. Throws when nothing of ours runs and another cluster answers in its place. */
export async function stepsDown(ctx: Context, force: boolean): Promise<Step[]> {
  const snapshot = await lookToStop(ctx);
  assertOursToStop(ctx, snapshot);
  if (!force) {
    if (ctx.runtime.runsHere) refuseLoss(ctx.topology, snapshot, await ctx.runtime.records());
    const stopping = ctx.topology.redis.nodes.map(({ id }) => id);
    await assertKept(ctx, snapshot, stopping);
  }
  return planDown(ctx.topology, snapshot, await ctx.runtime.droppedNodes(), force);
}

/** Stops everything in an order that keeps all data. Returns what was done. */
export async function down(ctx: Context, force: boolean): Promise<Step[]> {
  return underLease(ctx, "down", "stop", async (lease) => {
    const steps = await stepsDown(ctx, force);
    await run(ctx, "down", lease, steps);
    return steps;
  });
}

/** The steps that `clean` would take now: it deletes `things`, which are ours whoever answers at our addresses. */
async function stepsClean(ctx: Context, things: readonly OwnedResource[]): Promise<Step[]> {
  const stops = planDown(ctx.topology, await look(ctx), await ctx.runtime.droppedNodes(), true);
  return [...stops, ...things.map((what): Step => ({ do: "delete", what }))];
}
