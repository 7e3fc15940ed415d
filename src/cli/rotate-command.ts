import { resolve } from "node:path";
import { UsageError } from "../base/errors.ts";
import { formatAdvice } from "../base/program-name.ts";
import { advise, vedette } from "../base/remedy.ts";
import { formatAdoptionWarnings } from "../features/adopt/adoption-report.ts";
import { commitRotationOrRevocationOperation } from "../features/adopt/revoke-access.ts";
import { rotatePasswordOperation } from "../features/security/password-rotation.ts";
import { describeSecretSource } from "../config/settings/security-settings.ts";
import type { Context } from "../engine/context.ts";
import { runOperationInCli } from "../terminal/run-operation.ts";
import type { Invocation } from "../terminal/command.ts";
import { openContext } from "../terminal/open-context.ts";
import { renderPlanSteps } from "../terminal/render-steps.ts";

/** Implements `vedette rotate password`: gives the selected users new passwords while the cluster runs. */
export async function runRotatePasswordCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  // Commander also accepts the options of `rotate` after its subcommand.
  if (options.commit === true || options.force === true)
    throw new UsageError("rotate password does not accept --commit or --force", {
      next: advise`to complete a rotation, run ${vedette`rotate --commit`}`,
    });
  if (options.fromSecret === true && (options.user !== undefined || options.fromFile !== undefined))
    throw new UsageError("rotate password --from-secret does not accept --user or --from-file", {
      next: "omit them; the command rotates every password that has changed in the Secret",
    });
  const reopen = () => openContext(io, options);
  const ctx = reopen();
  const request = {
    fromSecret: options.fromSecret === true,
    users: options.user?.split(",") ?? [],
    passwordFile: options.fromFile === undefined ? null : resolve(options.fromFile),
    reloadContext: reopen,
  };
  return runOperationInCli(invocation, ctx, rotatePasswordOperation, request, {
    plan: ({ steps }, colors) => renderPlanSteps("rotate password", steps, colors),
    result: ({ state }) => describeRotationState(ctx, state),
  });
}

/** Implements `vedette rotate --commit`: revokes the old passwords, or resumes an interrupted rotation. */
export async function runRotateCommitCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.commit !== true)
    throw new UsageError("rotate requires the subcommand `password` or --commit", {
      next: advise`run ${vedette`rotate password`} to start a rotation, or ${vedette`rotate --commit`} to complete it`,
    });
  const reopen = () => openContext(io, options);
  const ctx = reopen();
  const request = { reloadContext: reopen, force: options.force === true };
  return runOperationInCli(invocation, ctx, commitRotationOrRevocationOperation, request, {
    result: (result) =>
      [describeRotationState(ctx, result.state), ...formatAdoptionWarnings(result)].join("\n"),
    hasFailed: ({ problems }) => problems.length > 0,
  });
}

/** Describes the state of a password rotation and what the user must do next. */
function describeRotationState(
  { topology, runtime }: Context,
  state: "finished" | "waiting-for-clients",
): string {
  const source =
    runtime.passwords.secret === undefined
      ? describeSecretSource(topology.security.password)
      : "in the password Secret";
  return state === "finished"
    ? "the new passwords are active everywhere, the old ones are revoked, and their connections are closed"
    : `the old and new passwords are both valid. Update every client to the new password (${source}), then run ${formatAdvice(vedette`rotate --commit`)}, which also makes every client reconnect`;
}
