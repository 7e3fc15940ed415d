import type { SecurityStepKind, StepExecutors } from "../../engine/step-executors.ts";
import {
  acceptBothPasswords,
  retireOldPasswords,
  applyOutgoingPasswords,
  markPasswordsApplied,
  updateStartScriptCredentials,
} from "./password-steps.ts";
import { disableLegacyAccess, markLegacyAccessClosing } from "./access-migration/legacy-access-steps.ts";
import {
  beginAccessMigration,
  finishAccessMigration,
  migrateNodeAccess,
  requireAccessMigrator,
} from "./access-migration/access-migration-steps.ts";

/** Executes the steps that change passwords or migrate the access settings. Pass it to `runSteps`. */
export const securityExecutors: StepExecutors<SecurityStepKind> = {
  "accept-passwords": async (ctx, step) => acceptBothPasswords(ctx, step.node, step.users),
  "use-passwords": async (ctx, step) => applyOutgoingPasswords(ctx, step.node),
  "retire-passwords": async (ctx, step) => retireOldPasswords(ctx, step.node, step.users),
  "mark-passwords-applied": async (ctx, step) => markPasswordsApplied(ctx, step.node),
  "update-start-credentials": async (ctx, step) => updateStartScriptCredentials(ctx, step.node),
  "begin-access-migration": async (ctx, step) => beginAccessMigration(ctx, step.legacyAccess),
  "migrate-access": migrateNodeAccess,
  "record-addresses": async (ctx) => requireAccessMigrator(ctx).finish(),
  "end-access-migration": finishAccessMigration,
  "mark-legacy-access-closing": markLegacyAccessClosing,
  "close-legacy-access": async (ctx) => disableLegacyAccess(ctx),
};
