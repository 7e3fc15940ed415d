import { formatAdvice } from "../../../base/program-name.ts";
import { vedette } from "../../../base/remedy.ts";
import { dismissFindingOperation, type DismissFindingRequest } from "./dismiss.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { openContext } from "../../../terminal/open-context.ts";
import { getCurrentUser } from "../../../terminal/current-user.ts";

/** Implements `vedette dismiss`: suppresses an informational finding, or shows it again with `--undo`. */
export async function runDismissCommand(invocation: Invocation): Promise<number> {
  const { io, options, args } = invocation;
  const [code = ""] = args;
  const request: DismissFindingRequest = {
    code: code.toUpperCase(),
    reason: options.undo === true ? null : (options.reason ?? "").replace(/\s+/g, " ").trim(),
    by: getCurrentUser(),
  };
  return runOperationInCli(invocation, openContext(io, options), dismissFindingOperation, request, {
    result: () =>
      request.reason === null
        ? `${request.code} will be reported again`
        : `${request.code} is suppressed unless it becomes a warning; run ${formatAdvice(vedette`doctor`)} to list dismissed findings`,
  });
}
