import type { SwitchoverStepKind, StepExecutors } from "../../../engine/step-executors.ts";
import { restoreSwitchoverSettings } from "./conclude-switchover.ts";
import { moveMaster } from "./move-master.ts";
import { prioritizeReplicaForPromotion } from "./switchover-settings.ts";

/** Executes the steps of a switchover. Pass it to `runSteps`. */
export const switchoverExecutors: StepExecutors<SwitchoverStepKind> = {
  "prefer-replica": async (ctx, step) => prioritizeReplicaForPromotion(ctx, step.node),
  "move-master": moveMaster,
  "restore-settings": restoreSwitchoverSettings,
};
