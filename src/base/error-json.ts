import type { JsonHeader } from "./json-header.ts";
import { classifyError, describeError, VedetteError, type ErrorCode } from "./errors.ts";
import { type Remedy, toSuggestedAction } from "./remedy.ts";

/** An error as one process reports it to another, and as a command prints it with `--json`. */
export interface ErrorJson {
  /** Treat an unknown code as `FAILED`. */
  code: ErrorCode;
  /** What failed and why. */
  message: string;
  /** What to do next. */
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

/** The output of a failed `--json` command. */
export interface ErrorDocument extends Pick<JsonHeader, "schema"> {
  error: ErrorJson;
}

/** Formats the output of a failed `--json` command. It has one line, so that it is also valid as JSON Lines. */
export function formatErrorDocument(error: ErrorJson): string {
  return JSON.stringify({ schema: 1, error } satisfies ErrorDocument);
}
