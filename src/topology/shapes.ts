import * as z from "zod";
import { isValidBind, isValidHost } from "./names.ts";
import { DURATION_PATTERN, SIZE_PATTERN } from "./units.ts";

/** The shapes of the values of a topology file. Each says in its own words what it must be. */

export function mustError(requirement: string) {
  return { error: `must ${requirement}` };
}

export function withDescription(schema: z.ZodType, description: string | undefined): z.ZodType {
  return description === undefined ? schema : schema.describe(description);
}

export const MAPPING_ERROR = mustError("be a mapping");

export function stringSchema(
  description: string,
  constraint: RegExp | ((value: string) => boolean),
): z.ZodString {
  const message = mustError(`be ${description}`);
  const base = z.string(message);
  return constraint instanceof RegExp ? base.regex(constraint, message) : base.refine(constraint, message);
}

export function enumSchema<const Options extends readonly string[]>(options: Options) {
  return z.enum(options, mustError(`be one of ${options.join(", ")}`));
}

export function onOffSchema() {
  return z.enum(["on", "off"], mustError("be on or off"));
}

export function booleanSchema() {
  return z.boolean(mustError("be true or false"));
}

export function integerSchema(min: number, max: number) {
  const message = mustError(`be a whole number from ${min} to ${max}`);
  return z.int(message).min(min, message).max(max, message);
}

export function portSchema() {
  return integerSchema(1, 65_535);
}

export function portOrOffSchema() {
  return z.union([z.literal("off"), portSchema()], mustError("be a port or off"));
}

export function durationSchema() {
  return stringSchema("a duration with its unit, such as 5s, 500ms or 2m", DURATION_PATTERN);
}

export function sizeSchema() {
  const message = mustError("be a size such as 10mb, 512kb or a number of bytes");
  return z.union([z.string(message).regex(SIZE_PATTERN, message), z.int(message).min(0, message)], message);
}

export function pathSchema(description: string) {
  const message = mustError(`be the path of ${description}`);
  return z
    .string(message)
    .min(1, message)
    .regex(/^\P{Cc}*$/u, message);
}

export function hostSchema() {
  return stringSchema("an IP address or a host name", isValidHost);
}

export function bindAddressesSchema() {
  const message = mustError("be an address or a list of addresses to listen on");
  const entry = z.string(message).refine(isValidBind, message);
  return z.union([entry, z.array(entry, message).min(1, message)], message);
}
