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

/** The words for true and false in YAML 1.1, which Helm, Ansible and Compose users know. */
const ON_WORDS = "on|On|ON|yes|Yes|YES|true|True|TRUE";
const OFF_WORDS = "off|Off|OFF|no|No|NO|false|False|FALSE";
export const SWITCH_PATTERN = new RegExp(`^(?:${ON_WORDS}|${OFF_WORDS})$`);
export const OFF_PATTERN = new RegExp(`^(?:${OFF_WORDS})$`);

/** Returns a schema that also accepts `no`, `Off`, `false` and so on, and converts them to `off`. */
function withOffSpellings<Value>(
  schema: z.ZodType<Value>,
  message: { error: string },
): z.ZodType<Value | "off"> {
  const spellings = z.union([z.literal(false), z.string().regex(OFF_PATTERN, { abort: true })]);
  return z.union([schema, spellings.transform(() => "off" as const)], message);
}

/** Returns a schema for one of a fixed set of strings. */
export function enumSchema<const Options extends readonly string[]>(
  options: Options,
): z.ZodType<Options[number]> {
  const message = zodRequirementError(`be one of ${options.join(", ")}`);
  const schema = z.enum(options, message);
  return options.includes("off") ? withOffSpellings(schema, message) : schema;
}

/** Returns a schema for `on` or `off`, to which it also converts `Yes`, `false` and so on. */
export function onOffSchema(): z.ZodType<"on" | "off"> {
  const spellings = z.union([z.boolean(), z.string().regex(SWITCH_PATTERN, { abort: true })]);
  return z.union(
    [z.enum(["on", "off"]), spellings.transform((value) => (OFF_PATTERN.test(String(value)) ? "off" : "on"))],
    zodRequirementError("be on or off"),
  );
}

/** Returns a schema for true or false, to which it also converts `Yes`, `off` and so on. */
export function booleanSchema(): z.ZodType<boolean> {
  const word = z.string().regex(SWITCH_PATTERN, { abort: true });
  return z.union(
    [z.boolean(), word.transform((text) => !OFF_PATTERN.test(text))],
    zodRequirementError("be true or false"),
  );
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
  const message = zodRequirementError("be a port or off");
  return withOffSpellings(z.union([z.literal("off"), portSchema()], message), message);
}

/** Returns a schema for a duration with a unit, such as `5s`. */
export function durationSchema() {
  return stringSchema("a duration with a unit, such as 5s, 500ms or 2m", DURATION_PATTERN);
}

/** Returns a schema for a duration with a unit, or `off`. */
export function durationOrOffSchema() {
  const description = "a duration with a unit, such as 30m, or off";
  const schema = stringSchema(description, new RegExp(`^off$|${DURATION_PATTERN.source}`));
  return withOffSpellings(schema, zodRequirementError(`be ${description}`));
}

/** Returns a schema for a size, either with a unit such as `10mb` or as a number of bytes. */
export function sizeSchema() {
  const message = zodRequirementError("be a size such as 10mb, 512kb or a number of bytes");
  return z.union([z.string(message).regex(SIZE_PATTERN, message), z.int(message).min(0, message)], message);
}

/** Returns a schema for a non-empty path without control characters. */
export function pathSchema(description: string) {
  const message = zodRequirementError(`be the path of ${description}`);
  const forNull = `${message.error}; YAML reads ~ as no value, so write a home directory as an absolute path`;
  return z
    .string({ error: ({ input }) => (input === null ? forNull : message.error) })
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
