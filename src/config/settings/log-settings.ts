import * as z from "zod";
import {
  defineConfigKey,
  defineEnumKey,
  defineIntegerKey,
  defineOptionalKey,
  defineSizeKey,
} from "../config-keys.ts";
import { pathSchema, zodRequirementError } from "../value-schemas.ts";
import { defineSection, type ResolvedConfigValues } from "./config-sections.ts";

function groupSchema() {
  const message = zodRequirementError("be the name or ID of a group");
  return z.union(
    [
      z.string(message).regex(/^\w[\w.-]*$/, message),
      z
        .int(message)
        .min(0, message)
        .max(2 ** 32 - 2, message),
    ],
    message,
  );
}

/** YAML 1.2 reads an unquoted `0640` as the decimal number 640, so the digits are accepted as a number too. */
function modeSchema() {
  const message = zodRequirementError(
    "be 0600, 0640 or 0644, because only the cluster's user may write to the logs",
  );
  // Helm rejects a schema with both "0600" and 600 in one enum, because it considers them duplicates.
  return z.union(
    [z.literal(["0600", "0640", "0644"], message), z.literal([600, 640, 644], message)],
    message,
  );
}

const KEYS = {
  format: defineEnumKey(["text", "json"], "text", "The format of the supervisor's and the console's logs"),
  level: defineEnumKey(
    ["info", "warn", "error"],
    "info",
    "The lowest level that the supervisor and the console log",
  ),
  dir: defineConfigKey(
    () => pathSchema("a directory"),
    "A directory for the log files of this cluster only; default: in the state directory",
    (raw, path, values) => values.resolveOptionalPath(path, raw),
    (dir) => dir ?? "in the state directory",
  ),
  group: defineOptionalKey(groupSchema, "unchanged", "The group of the log directory and the log files"),
  /** Permission bits. Null selects the default; see `getLogFileMode`. */
  mode: defineConfigKey(
    modeSchema,
    "The permissions of the log files; default: 0640 with a group, otherwise 0600",
    (raw, path, values) =>
      raw === undefined ? null : Number.parseInt(String(values.resolve(path, raw, raw)), 8),
    (mode) => (mode === null ? "0640 with a group, otherwise 0600" : `0${mode.toString(8)}`),
  ),
  maxBytes: defineSizeKey("maxSize", "10mb", "The size at which a log file is rotated"),
  keep: defineIntegerKey(0, 1000, 5, "The number of rotated log files to keep per node"),
};

export type LogSettings = ResolvedConfigValues<typeof KEYS>;

export const LOGS_SECTION = defineSection(KEYS, "The format, location and rotation of the logs");

/** Returns the permission bits of the log files. */
export function getLogFileMode({ mode, group }: LogSettings): number {
  return mode ?? (group === null ? 0o600 : 0o640);
}
