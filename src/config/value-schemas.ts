import * as z from "zod";
import { isValidBind, isValidHost } from "./names-and-addresses.ts";
import { DURATION_PATTERN, SIZE_PATTERN } from "../base/units.ts";

/**
 * Returns zod options with the error message `must <requirement>`, so that each schema states what it
 * expects.
 */

export function zodRequirementError(requirement: string) {
  return { error: `must ${requirement}` };
}

/** Returns the schema with a description attached, if one is given. */
export function withDescription(schema: z.ZodType, description: string | undefined): z.ZodType {
  return description === undefined ? schema : schema.describe(description);
}

export const YAML_MAPPING_REQUIRED_ERROR = zodRequirementError("be a mapping");

/**
 * Returns a schema for a string that satisfies a pattern or predicate. The description is used in the error
 * message.
 */
export function stringSchema(
  description: string,
  constraint: RegExp | ((value: string) => boolean),
): z.ZodString {
  const message = zodRequirementError(`be ${description}`);
  const base = z.string(message);
  return constraint instanceof RegExp ? base.regex(constraint, message) : base.refine(constraint, message);
}

/** Returns a schema for one of a fixed set of strings. */
export function enumSchema<const Options extends readonly string[]>(options: Options) {
  return z.enum(options, zodRequirementError(`be one of ${options.join(", ")}`));
}

/** Returns a schema for `on` or `off`. */
export function onOffSchema() {
  return z.enum(["on", "off"], zodRequirementError("be on or off"));
}

/** Returns a schema for true or false. */
export function booleanSchema() {
  return z.boolean(zodRequirementError("be true or false"));
}

/** Returns a schema for an integer from `min` to `max`, inclusive. */
export function integerSchema(min: number, max: number) {
  const message = zodRequirementError(`be an integer from ${min} to ${max}`);
  return z.int(message).min(min, message).max(max, message);
}

/** Returns a schema for a TCP port number. */
export function portSchema() {
  return integerSchema(1, 65_535);
}

/** Returns a schema for a TCP port number or `off`. */
export function portOrOffSchema() {
  return z.union([z.literal("off"), portSchema()], zodRequirementError("be a port or off"));
}

/** Returns a schema for a duration with a unit, such as `5s`. */
export function durationSchema() {
  return stringSchema("a duration with a unit, such as 5s, 500ms or 2m", DURATION_PATTERN);
}

/** Returns a schema for a duration with a unit, or `off`. */
export function durationOrOffSchema() {
  return stringSchema(
    "a duration with a unit, such as 30m, or off",
    new RegExp(`^off$|${DURATION_PATTERN.source}`),
  );
}

/** Returns a schema for a size, either with a unit such as `10mb` or as a number of bytes. */
export function sizeSchema() {
  const message = zodRequirementError("be a size such as 10mb, 512kb or a number of bytes");
  return z.union([z.string(message).regex(SIZE_PATTERN, message), z.int(message).min(0, message)], message);
}

/** Returns a schema for a non-empty path without control characters. */
export function pathSchema(description: string) {
  const message = zodRequirementError(`be the path of ${description}`);
  return z
    .string(message)
    .min(1, message)
    .regex(/^\P{Cc}*$/u, message);
}

/** Returns a schema for an IP address or a host name. */
export function hostSchema() {
  return stringSchema("an IP address or a host name", isValidHost);
}

/** Returns a schema for a `bind` value or a non-empty list of them. */
export function bindAddressesSchema() {
  const message = zodRequirementError("be an address or a list of addresses to listen on");
  const entry = z.string(message).refine(isValidBind, message);
  return z.union([entry, z.array(entry, message).min(1, message)], message);
}
