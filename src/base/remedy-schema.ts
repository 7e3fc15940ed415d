import * as z from "zod";
import type { Remedy, RemedyPart } from "./remedy.ts";

/** The maximum length of a remedy's JSON, in characters. */
const MAX_REMEDY_LENGTH = 8_192;

/** Validates a remedy that another process or a file supplies. */
export const REMEDY_SCHEMA: z.ZodType<Remedy> = z
  .array(
    z.union([
      z.string(),
      z.strictObject({
        type: z.literal("command"),
        args: z.array(z.union([z.string(), z.strictObject({ placeholder: z.string().regex(/^[A-Z:]+$/) })])),
        sudo: z.literal(true).exactOptional(),
      }),
      z.strictObject({ type: z.literal("shell"), line: z.string() }),
      z.strictObject({
        type: z.enum(["setting", "chart-value"]),
        key: z.string(),
        value: z.string().exactOptional(),
      }),
      z.strictObject({ type: z.enum(["config-file", "apply-config", "start-processes"]) }),
    ]),
  )
  .refine((remedy) => JSON.stringify(remedy).length <= MAX_REMEDY_LENGTH, "the remedy is too long");

/**
 * Validates a remedy from another host or a pod, which may be compromised. Its text loses all control characters, and a
 * shell line becomes prose with a warning. Vedette's own commands stay, because their arguments are always quoted.
 */
export const REMOTE_REMEDY_SCHEMA = REMEDY_SCHEMA.overwrite((remedy) => remedy.map(sanitizeRemotePart));

function sanitizeRemotePart(part: RemedyPart): RemedyPart {
  if (typeof part === "string") return sanitizeRemoteText(part);
  switch (part.type) {
    case "shell":
      return `"${sanitizeRemoteText(part.line)}" (unverified remote advice; review it first)`;
    case "command":
      return {
        ...part,
        args: part.args.map((word) => (typeof word === "string" ? sanitizeRemoteText(word) : word)),
      };
    case "setting":
    case "chart-value":
      return {
        type: part.type,
        key: sanitizeRemoteText(part.key),
        ...(part.value !== undefined && { value: sanitizeRemoteText(part.value) }),
      };
    case "config-file":
    case "apply-config":
    case "start-processes":
      return part;
  }
}

/** Replaces control characters with spaces, and backticks, which would mark text as a command, with quotes. */
export function sanitizeRemoteText(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, " ").replaceAll("`", '"');
}
