import type { SecurityStepKind, StepExecutors } from "../../engine/step-executors.ts";
import { endUserSessions } from "./end-sessions.ts";
import {
  acceptBothPasswords,
  retireOldPasswords,
  applyOutgoingPasswords,
  markPasswordsApplied,
} from "./password-steps.ts";

/** Executes the steps that change passwords. Pass it to `runSteps`. */
export const securityExecutors: StepExecutors<SecurityStepKind> = {
  "accept-passwords": async (ctx, step) => acceptBothPasswords(ctx, step.node, step.users),
  "use-passwords": async (ctx, step) => applyOutgoingPasswords(ctx, step.node),
  "retire-passwords": async (ctx, step) => retireOldPasswords(ctx, step.node, step.users),
  "end-sessions": async (ctx, step) => endUserSessions(ctx, step.node, step.users),
  "mark-passwords-applied": async (ctx, step) => markPasswordsApplied(ctx, step.node),
  "update-start-credentials": async (ctx, step) => ctx.runtime.config.updateStartCredentials(step.node),
};
