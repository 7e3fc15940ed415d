import { classifyError, describeError, VedetteError, type ErrorCode } from "./errors.ts";
import { type Remedy, toSuggestedAction } from "./remedy.ts";

/** An error as one process reports it to another, and as docs/reference/json-output.md specifies it. */
export interface ErrorJson {
  code: ErrorCode;
  message: string;
  action: string | null;
  remedy: Remedy | null;
}

/**
 * Converts any thrown value to its JSON form.
 *
 * @param remedy replaces the error's remedy, after it was adapted to the user's runtime
 */
export function toErrorJson(
  error: unknown,
  remedy = error instanceof VedetteError ? error.remedy : null,
): ErrorJson {
  const action = remedy === null ? null : toSuggestedAction(remedy).action;
  return { code: classifyError(error), message: describeError(error), action, remedy };
}

/** Formats the output of a failed `--json` command. It has one line, so that it is also valid as JSON Lines. */
export function formatErrorDocument(error: ErrorJson): string {
  return JSON.stringify({ schema: 1, error });
}
