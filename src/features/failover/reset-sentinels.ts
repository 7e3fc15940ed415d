import { VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import {
  assertHostsAvailable,
  assertOperationAllowed,
  assertManagedCluster,
  withoutOwnOperation,
} from "../../engine/preconditions.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import {
  planSentinelReset,
  SENTINEL_RESET_SPACING_MS,
  findStaleSentinelEntries,
  type StaleSentinelEntries,
} from "./plan-sentinel-reset.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Step } from "../../engine/steps.ts";
import type { Operation, ConfirmationPrompt } from "../../engine/operation.ts";

export interface SentinelResetRequest {
  /** Resets every Sentinel, including those without stale entries. */
  all: boolean;
  spacingMs?: number;
  /** Limits the reset to these Sentinels, which the user has confirmed. */
  only?: readonly NodeId[];
}

/**
 * Returns each Sentinel's stale entries and the steps that `vedette sentinel reset` would run. Throws if a reset is
 * currently not allowed.
 */
export async function previewSentinelReset(
  ctx: Context,
  request: SentinelResetRequest,
): Promise<{ stale: StaleSentinelEntries[]; steps: Step[] }> {
  await assertHostsAvailable(ctx, `resetting the Sentinels of ${ctx.topology.name}`, "all");
  // Another cluster's Sentinels report no entries, which would look as if nothing were stale.
  await assertManagedCluster(ctx, `resetting the Sentinels of ${ctx.topology.name}`);
  const stale = findStaleSentinelEntries(ctx.topology, await observeCluster(ctx));
  const candidates = stale.filter(({ entries }) => request.all || entries.length > 0).map(({ node }) => node);
  const nodes = candidates.filter((node) => request.only?.includes(node) !== false);
  if (nodes.length > 0) await assertResetAllowed(ctx);
  return { stale, steps: planSentinelReset(nodes, request.spacingMs ?? SENTINEL_RESET_SPACING_MS) };
}

export interface SentinelResetPlan {
  /** Each Sentinel's stale entries before the reset. */
  stale: StaleSentinelEntries[];
  /** The Sentinels that are reset, one at a time. */
  reset: NodeId[];
  /** The stale entries that remain after the reset. */
  remaining: StaleSentinelEntries[];
  steps: Step[];
}

export const sentinelResetOperation: Operation<
  SentinelResetRequest,
  SentinelResetPlan,
  Omit<SentinelResetPlan, "steps">
> = {
  propose: async (ctx, request) => {
    const { stale, steps } = await previewSentinelReset(ctx, request);
    const nodes = steps.flatMap((step) => (step.do === "reset-sentinel" ? [step.node] : []));
    const question: ConfirmationPrompt = { text: `Reset ${nodes.join(", ")}, one at a time?`, answer: "yes" };
    return {
      plan: { stale, reset: nodes, remaining: stale, steps },
      question: nodes.length > 0 ? question : null,
    };
  },
  run: async (ctx, request, { stale, reset: nodes }) => ({
    stale,
    reset: nodes,
    remaining: nodes.length === 0 ? stale : await resetSentinels(ctx, { ...request, only: nodes }),
  }),
};

/**
 * Resets Sentinels so that they forget removed replicas and Sentinels.
 * @returns the entries that remain because those servers still respond and were rediscovered
 */
export async function resetSentinels(
  ctx: Context,
  request: SentinelResetRequest,
): Promise<StaleSentinelEntries[]> {
  return withLease(ctx, "sentinel reset", "change", async (lease) => {
    const { steps } = await previewSentinelReset(ctx, request);
    if (steps.length > 0) await runSteps(ctx, "sentinel reset", lease, steps);
    return findStaleSentinelEntries(ctx.topology, await observeCluster(ctx)).filter(
      ({ entries }) => entries.length > 0,
    );
  });
}

async function assertResetAllowed(ctx: Context): Promise<void> {
  const activity = `resetting the Sentinels of ${ctx.topology.name}`;
  const droppedNodes = await ctx.runtime.control.listOrphanedNodes();
  if (droppedNodes.length > 0) {
    throw new VedetteError(
      `${activity}: the Sentinels would rediscover removed nodes that are still running (${droppedNodes.join(", ")})`,
      {
        next: advise`run ${vedette`up`} to stop the nodes that are no longer in ${CONFIG_FILE}`,
      },
    );
  }
  assertOperationAllowed(
    ctx,
    withoutOwnOperation(await observeCluster(ctx)),
    { operation: "reset" },
    activity,
  );
}
