import * as z from "zod";
import { ERROR_CODES, tryOrNull, UsageError, VedetteError } from "./errors.ts";
import { REMEDY_SCHEMA, REMOTE_REMEDY_SCHEMA } from "./remedy-schema.ts";

/** Only the message is required, because the other process may run another version. */
const localErrorSchema = z.object({
  code: z.enum(ERROR_CODES).catch("FAILED"),
  message: z.string(),
  remedy: REMEDY_SCHEMA.nullable().catch(null),
});
const remoteErrorSchema = localErrorSchema.extend({ remedy: REMOTE_REMEDY_SCHEMA.nullable().catch(null) });

/**
 * Recreates the error that Vedette on another host or in a pod has reported with `toErrorJson`. Returns null for any
 * other value.
 *
 * @param suffix is appended to the message
 */
export function restoreError(json: unknown, suffix = ""): VedetteError | null {
  return createError(remoteErrorSchema.safeParse(json).data, suffix);
}

/** Returns the error in the output of a remote `--json` command, or null if the output is a result or is not JSON. */
export function parseErrorDocument(output: string, suffix = ""): VedetteError | null {
  return restoreError(findErrorJson(output), suffix);
}

/** Like `parseErrorDocument`, for a child process, whose remedy is trusted. */
export function parseLocalErrorDocument(output: string): VedetteError | null {
  return createError(localErrorSchema.safeParse(findErrorJson(output)).data, "");
}

function findErrorJson(output: string): unknown {
  return z.object({ error: z.unknown() }).safeParse(tryOrNull((): unknown => JSON.parse(output))).data?.error;
}

function createError(
  data: z.infer<typeof localErrorSchema> | undefined,
  suffix: string,
): VedetteError | null {
  if (data === undefined) return null;
  const { code, message, remedy: next } = data;
  return code === "USAGE" || code === "INVALID_CONFIG"
    ? new UsageError(message + suffix, { code, next })
    : new VedetteError(message + suffix, { code, next });
}
