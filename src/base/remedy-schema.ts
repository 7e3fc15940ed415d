import * as z from "zod";
import type { Remedy } from "./remedy.ts";

/** Validates a remedy that another process or a file supplies. */
export const REMEDY_SCHEMA: z.ZodType<Remedy> = z.array(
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
);
