import { VedetteError } from "../errors.ts";
import { assertCan, assertOurs, withoutOwnOperation } from "./preconditions.ts";
import { underLease, type Context } from "./context.ts";
import { look } from "./look.ts";
import { planReset, RESET_SPACING_MS, staleOf, type Stale } from "./plans/plan-reset.ts";
import { run } from "./run/runner.ts";
import type { NodeId } from "../topology/model.ts";
import type { Step } from "./steps.ts";
import type { Verb, Question } from "./verb.ts";

export interface ResetRequest {
  /** Every Sentinel, also those without stale entries. */
  all: boolean;
  spacingMs?: number;
  /** No other Sentinels than these, to which a person has agreed. */
  only?: readonly NodeId[];
}

/** The stale entries of each Sentinel, and the steps that `reset` would take about them. Throws when it is not allowed now. */
export async function beforeReset(
  ctx: Context,
  request: ResetRequest,
): Promise<{ stale: Stale[]; steps: Step[] }> {
  // Another cluster's Sentinels tell us nothing, which would look like nothing to forget.
  await assertOurs(ctx, `resetting the Sentinels of ${ctx.topology.name}`);
  const stale = staleOf(ctx.topology, await look(ctx));
  const due = stale.filter(({ entries }) => request.all || entries.length > 0).map(({ node }) => node);
  const nodes = due.filter((node) => request.only?.includes(node) !== false);
  if (nodes.length > 0) await assertReset(ctx);
  return { stale, steps: planReset(nodes, request.spacingMs ?? RESET_SPACING_MS) };
}

export interface ResetPlan {
  stale: Stale[];
  /** The Sentinels that are to be reset, one at a time. */
  reset: NodeId[];
  /** The stale entries that the Sentinels still remember afterwards. */
  left: Stale[];
  steps: Step[];
}

export const resetVerb: Verb<ResetRequest, ResetPlan, Omit<ResetPlan, "steps">> = {
  propose: async (ctx, request) => {
    const { stale, steps } = await beforeReset(ctx, request);
    const nodes = steps.flatMap((step) => (step.do === "reset-sentinel" ? [step.node] : []));
    const question: Question = { text: `Reset ${nodes.join(", ")}, one at a time?`, answer: "yes" };
    return {
      plan: { stale, reset: nodes, left: stale, steps },
      question: nodes.length > 0 ? question : null,
    };
  },
  run: async (ctx, request, { stale, reset: nodes }) => ({
    stale,
    reset: nodes,
    left: nodes.length === 0 ? stale : await reset(ctx, { ...request, only: nodes }),
  }),
};

/**
 * Has the Sentinels forget what is no longer there. Returns what they still remember: it answers, and they have
 * found it again.
 */
export async function reset(ctx: Context, request: ResetRequest): Promise<Stale[]> {
  return underLease(ctx, "reset", "change", async (lease) => {
    const { steps } = await beforeReset(ctx, request);
    if (steps.length > 0) await run(ctx, "reset", lease, steps);
    return staleOf(ctx.topology, await look(ctx)).filter(({ entries }) => entries.length > 0);
  });
}

async function assertReset(ctx: Context): Promise<void> {
  const doing = `resetting the Sentinels of ${ctx.topology.name}`;
  const droppedNodes = await ctx.runtime.droppedNodes();
  if (droppedNodes.length > 0) {
    throw new VedetteError(`${doing}: ${droppedNodes.join(", ")} still run and would be found again`, {
      next: "vedette up, which stops what vedette.yaml no longer names",
    });
  }
  assertCan(ctx, withoutOwnOperation(await look(ctx)), { operation: "reset" }, doing);
}
