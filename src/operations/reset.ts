import { VedetteError } from "../errors.ts";
import { assertOperationAllowed, assertManagedCluster, withoutOwnOperation } from "./preconditions.ts";
import { withLease, type Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import {
  planSentinelReset,
  RESET_SPACING_MS,
  findStaleSentinelEntries,
  type StaleSentinelEntries,
} from "./plans/plan-reset.ts";
import { runSteps } from "./run/runner.ts";
import type { NodeId } from "../topology/model.ts";
import type { Step } from "./steps.ts";
import type { Operation, ConfirmationPrompt } from "./verb.ts";

export interface ResetRequest {
  /** Every Sentinel, also those without stale entries. */
  all: boolean;
  spacingMs?: number;
  /** No other Sentinels than these, to which a person has agreed. */
  only?: readonly NodeId[];
}

/** The stale entries of each Sentinel, and the steps that `reset` would take about them. Throws when it is not allowed now. */
export async function previewSentinelReset(
  ctx: Context,
  request: ResetRequest,
): Promise<{ stale: StaleSentinelEntries[]; steps: Step[] }> {
  // Another cluster's Sentinels tell us nothing, which would look like nothing to forget.
  await assertManagedCluster(ctx, `resetting the Sentinels of ${ctx.topology.name}`);
  const stale = findStaleSentinelEntries(ctx.topology, await observeCluster(ctx));
  const candidates = stale.filter(({ entries }) => request.all || entries.length > 0).map(({ node }) => node);
  const nodes = candidates.filter((node) => request.only?.includes(node) !== false);
  if (nodes.length > 0) await assertResetAllowed(ctx);
  return { stale, steps: planSentinelReset(nodes, request.spacingMs ?? RESET_SPACING_MS) };
}

export interface ResetPlan {
  stale: StaleSentinelEntries[];
  /** The Sentinels that are to be reset, one at a time. */
  reset: NodeId[];
  /** The stale entries that the Sentinels still remember afterwards. */
  left: StaleSentinelEntries[];
  steps: Step[];
}

export const resetOperation: Operation<ResetRequest, ResetPlan, Omit<ResetPlan, "steps">> = {
  propose: async (ctx, request) => {
    const { stale, steps } = await previewSentinelReset(ctx, request);
    const nodes = steps.flatMap((step) => (step.do === "reset-sentinel" ? [step.node] : []));
    const question: ConfirmationPrompt = { text: `Reset ${nodes.join(", ")}, one at a time?`, answer: "yes" };
    return {
      plan: { stale, reset: nodes, left: stale, steps },
      question: nodes.length > 0 ? question : null,
    };
  },
  run: async (ctx, request, { stale, reset: nodes }) => ({
    stale,
    reset: nodes,
    left: nodes.length === 0 ? stale : await resetSentinels(ctx, { ...request, only: nodes }),
  }),
};

/**
 * Has the Sentinels forget what is no longer there. Returns what they still remember: it answers, and they have
 * found it again.
 */
export async function resetSentinels(ctx: Context, request: ResetRequest): Promise<StaleSentinelEntries[]> {
  return withLease(ctx, "reset", "change", async (lease) => {
    const { steps } = await previewSentinelReset(ctx, request);
    if (steps.length > 0) await runSteps(ctx, "reset", lease, steps);
    return findStaleSentinelEntries(ctx.topology, await observeCluster(ctx)).filter(
      ({ entries }) => entries.length > 0,
    );
  });
}

async function assertResetAllowed(ctx: Context): Promise<void> {
  const activity = `resetting the Sentinels of ${ctx.topology.name}`;
  const droppedNodes = await ctx.runtime.listOrphanedNodes();
  if (droppedNodes.length > 0) {
    throw new VedetteError(`${activity}: ${droppedNodes.join(", ")} still run and would be found again`, {
      next: "vedette up, which stops what vedette.yaml no longer names",
    });
  }
  assertOperationAllowed(
    ctx,
    withoutOwnOperation(await observeCluster(ctx)),
    { operation: "reset" },
    activity,
  );
}
