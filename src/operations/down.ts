import type { OwnedResource } from "../runtimes/runtime.ts";
import { assertStopKeepsData, assertManagedForStop, observeBeforeStop } from "./preconditions.ts";
import { withLease, type Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import { describeRetainedData, planDown, assertDataFilesExist } from "./plans/plan-down.ts";
import { runSteps } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import type { Operation } from "./verb.ts";
import type { Lease } from "../runtimes/cluster-store.ts";

/** `force`: kills instead of stopping cleanly. */
export const downOperation: Operation<
  { force: boolean },
  { steps: Step[] },
  { state: "down"; seconds: number; kept: string }
> = {
  // Its steps are worked out when it takes them: nobody is asked, and a look costs half a second.
  propose: async (ctx, { force }, isShown) => ({
    plan: { steps: isShown ? await getDownSteps(ctx, force) : [] },
    question: null,
  }),
  run: async (ctx, { force }) => {
    const startedAt = ctx.clock.monotonic();
    const steps = await bringClusterDown(ctx, force);
    const seconds = (ctx.clock.monotonic() - startedAt) / 1000;
    return { state: "down", seconds, kept: describeRetainedData(ctx.topology, steps) };
  },
};

export interface CleanPlan {
  things: OwnedResource[];
  steps: Step[];
}

/** `wasStarted`: a cluster was, from this state directory. */
export const cleanOperation: Operation<{ wasStarted: boolean }, CleanPlan, { deleted: OwnedResource[] }> = {
  propose: async (ctx, { wasStarted }) => {
    // A user who has started nothing here means the cluster that answers.
    if (!wasStarted) assertManagedForStop(ctx, await observeCluster(ctx));
    const resources = await ctx.runtime.listOwnedResources();
    if (resources.length === 0) return { plan: { things: resources, steps: [] }, question: null };
    return {
      plan: { things: resources, steps: await getCleanSteps(ctx, resources) },
      question: { text: "This deletes all data of the cluster, on every node.", answer: "name" },
    };
  },
  run: async (ctx, _, { things }) => {
    const clean = async (lease: Lease) => runSteps(ctx, "clean", lease, await getCleanSteps(ctx, things));
    if (things.length > 0) await withLease(ctx, "clean", "stop", clean);
    return { deleted: things };
  },
};

/** The steps that `down` would take now. Throws when nothing of ours runs and another cluster answers in its place. */
export async function getDownSteps(ctx: Context, force: boolean): Promise<Step[]> {
  const snapshot = await observeBeforeStop(ctx);
  assertManagedForStop(ctx, snapshot);
  if (!force) {
    if (ctx.runtime.runsHere) assertDataFilesExist(ctx.topology, snapshot, await ctx.runtime.readRecords());
    const stopping = ctx.topology.redis.nodes.map(({ id }) => id);
    await assertStopKeepsData(ctx, snapshot, stopping);
  }
  return planDown(ctx.topology, snapshot, await ctx.runtime.listOrphanedNodes(), force);
}

/** Stops everything in an order that keeps all data. Returns what was done. */
export async function bringClusterDown(ctx: Context, force: boolean): Promise<Step[]> {
  return withLease(ctx, "down", "stop", async (lease) => {
    const steps = await getDownSteps(ctx, force);
    await runSteps(ctx, "down", lease, steps);
    return steps;
  });
}

/** The steps that `clean` would take now: it deletes `things`, which are ours whoever answers at our addresses. */
async function getCleanSteps(ctx: Context, resources: readonly OwnedResource[]): Promise<Step[]> {
  const stops = planDown(
    ctx.topology,
    await observeCluster(ctx),
    await ctx.runtime.listOrphanedNodes(),
    true,
  );
  return [...stops, ...resources.map((resource): Step => ({ do: "delete", what: resource }))];
}
