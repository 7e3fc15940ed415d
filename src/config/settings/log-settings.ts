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

const KEYS = {
  format: defineEnumKey(["text", "json"], "text", "The format of the supervisor's and the console's logs"),
  dir: defineConfigKey(
    () => pathSchema("a directory"),
    "A directory for the log files of this cluster only; default: in the state directory",
    (raw, path, values) => values.resolveOptionalPath(path, raw),
    (dir) => dir ?? "in the state directory",
  ),
  group: defineOptionalKey(groupSchema, "unchanged", "The group of the log directory and the log files"),
  maxBytes: defineSizeKey("maxSize", "10mb", "The size at which a log file is rotated"),
  keep: defineIntegerKey(0, 1000, 5, "The number of rotated log files to keep per node"),
};

export type LogSettings = ResolvedConfigValues<typeof KEYS>;

export const LOGS_SECTION = defineSection(KEYS, "The format, location and rotation of the logs");

/** Returns the permission bits of the log files. */
export function getLogFileMode({ group }: LogSettings): number {
  return group === null ? 0o600 : 0o640;
}
