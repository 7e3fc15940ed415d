import type { PromotionStepKind, StepExecutors } from "../../../engine/step-executors.ts";
import { forcePromotion } from "./force-promotion.ts";
import { setReplicationSource } from "./pending-demotion.ts";

/** Executes the steps that change a node's role. Pass it to `runSteps`. */
export const promotionExecutors: StepExecutors<PromotionStepKind> = {
  "force-promotion": async (ctx, step) => forcePromotion(ctx, step.node),
  "set-replicaof": async (ctx, step) => setReplicationSource(ctx, step.node, step.master),
};
