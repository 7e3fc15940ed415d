import * as z from "zod";
import { ERROR_CODES, tryOrNull, UsageError, VedetteError } from "./errors.ts";
import { REMEDY_SCHEMA } from "./remedy-schema.ts";

/** Only the message is required, because the other process may run another version. */
const errorSchema = z.object({
  code: z.enum(ERROR_CODES).catch("FAILED"),
  message: z.string(),
  remedy: REMEDY_SCHEMA.nullable().catch(null),
});

/**
 * Recreates the error that another Vedette process has reported with `toErrorJson`. Returns null for any other value.
 *
 * @param suffix is appended to the message
 */
export function restoreError(json: unknown, suffix = ""): VedetteError | null {
  const { data } = errorSchema.safeParse(json);
  if (data === undefined) return null;
  const { code, message, remedy: next } = data;
  return code === "USAGE" || code === "INVALID_CONFIG"
    ? new UsageError(message + suffix, { code, next })
    : new VedetteError(message + suffix, { code, next });
}

/** Returns the error in the output of a `--json` command, or null if the output is a result or is not JSON. */
export function parseErrorDocument(output: string, suffix = ""): VedetteError | null {
  const document = z.object({ error: z.unknown() }).safeParse(tryOrNull((): unknown => JSON.parse(output)));
  return restoreError(document.data?.error, suffix);
}
