import type * as z from "zod";
import { splitBindEntries } from "./names-and-addresses.ts";
import * as shapes from "./value-schemas.ts";
import { formatDuration, formatSize, parseDuration, parseSize } from "../base/units.ts";
import type { ConfigValueResolver } from "./value-resolver.ts";

/**
 * The single definition of a configuration key: its schema, how its value is resolved, and how
 * `vedette config show` prints it.
 *
 * `Value` is the resolved type, such as a duration in ms or an absolute path.
 */
export interface ConfigKey<Value> {
  /**
   * The key's name in the file, if it differs from the field name. For example, `jitter` is stored as
   * `jitterMs`.
   */
  name?: string;
  /**
   * Builds the key's schema. This is lazy because it takes milliseconds that a command without a
   * configuration file should not spend.
   *
   * @param raw the only value that the schema must validate. A section then omits the optional keys that the value
   *   does not have.
   */
  createSchema(raw?: unknown): z.ZodType;
  /** True if the key's section is invalid without it. */
  isRequired?: true;
  /**
   * Resolves the key's value.
   *
   * @param raw the validated value from the file; undefined (or null, for a section) if the file does not set
   *   it
   */
  read(raw: unknown, path: string, values: ConfigValueResolver): Value;
  toRows(value: Value, path: string): ConfigKeyValuePair[];
}

/** A dotted key path, such as `redis.port`, and its formatted value. */
export type ConfigKeyValuePair = [key: string, value: string];

/**
 * Defines a configuration key that has a single value.
 *
 * @param description the description in the JSON Schema
 * @param format formats the value for `vedette config show`
 */
export function defineConfigKey<Written, Value>(
  createSchema: () => z.ZodType<Written>,
  description: string | undefined,
  read: (raw: Written | undefined, path: string, values: ConfigValueResolver) => Value,
  format: (value: Value) => string = String,
): ConfigKey<Value> {
  return {
    createSchema: () => shapes.withDescription(createSchema(), description).optional(),
    read: (raw, path, values) => read(raw as Written | undefined, path, values),
    toRows: (value, path) => [[path, format(value)]],
  };
}

/** Defines a key whose value is used without conversion. The default is not appended to its description. */
export function definePlainValueKey<Value>(
  createSchema: () => z.ZodType<Value>,
  fallback: Value,
  description?: string,
  format?: (value: Value) => string,
): ConfigKey<Value> {
  return defineConfigKey(
    createSchema,
    description,
    (raw, path, values) => values.resolve(path, raw, fallback),
    format,
  );
}

/** Defines a key that resolves to null if the file does not set it. */
export function defineNullableKey<Value>(
  createSchema: () => z.ZodType<Value>,
  description?: string,
  format?: (value: Value | null) => string,
): ConfigKey<Value | null> {
  return definePlainValueKey<Value | null>(createSchema, null, description, format);
}

/**
 * Defines a key that resolves to null if unset. A text that describes the unset behavior is appended to the
 * description and displayed instead of null.
 */
export function defineOptionalKey<Value>(
  createSchema: () => z.ZodType<Value>,
  whenUnset: string,
  description: string,
): ConfigKey<Value | null> {
  return defineNullableKey(createSchema, `${description}; default: ${whenUnset}`, (value) =>
    String(value ?? whenUnset),
  );
}

/** Defines a string key that is mandatory within its section. */
export function defineRequiredKey(
  createSchema: () => z.ZodType<string>,
  description: string,
  read = (raw: string | undefined, path: string, values: ConfigValueResolver) =>
    values.resolve(path, raw, ""),
): ConfigKey<string> {
  return {
    ...defineConfigKey(createSchema, description, read),
    createSchema: () => createSchema().describe(description),
    isRequired: true,
  };
}

/** Defines a key with a default value, which is appended to its description. */
export function keyWithDefault<Value>(
  createSchema: () => z.ZodType<Value>,
  fallback: Value,
  description?: string,
): ConfigKey<Value> {
  return definePlainValueKey(createSchema, fallback, appendDefault(fallback, description));
}

/** Defines a key whose value is one of a fixed set of strings. */
export function defineEnumKey<const Options extends readonly string[]>(
  options: Options,
  fallback: Options[number],
  description?: string,
): ConfigKey<Options[number]> {
  return keyWithDefault<Options[number]>(() => shapes.enumSchema(options), fallback, description);
}

/** Defines a key whose value is true or false. */
export function defineBooleanKey(fallback: boolean, description?: string): ConfigKey<boolean> {
  return keyWithDefault(shapes.booleanSchema, fallback, description);
}

/** Defines a key whose value is an integer from `min` to `max`. */
export function defineIntegerKey(
  min: number,
  max: number,
  fallback: number,
  description?: string,
): ConfigKey<number> {
  return keyWithDefault(() => shapes.integerSchema(min, max), fallback, description);
}

/** Defines a key whose value is a TCP port. */
export function definePortKey(fallback: number, description?: string): ConfigKey<number> {
  return keyWithDefault(shapes.portSchema, fallback, description);
}

/** Defines a key whose value is a TCP port or `off`, which resolves to null. */
export function definePortOrOffKey(fallback: number | "off", description?: string): ConfigKey<number | null> {
  const toNullablePort = (port: number | "off") => (port === "off" ? null : port);
  return defineConfigKey(
    shapes.portOrOffSchema,
    appendDefault(fallback, description),
    (raw, path, values) => toNullablePort(values.resolve(path, raw, fallback)),
    (port) => String(port ?? "off"),
  );
}

/**
 * Defines a key whose value is a duration, resolved to ms. `name` is the key in the file, which has no unit
 * suffix.
 */
export function defineDurationKey(name: string, fallback: string, description?: string): ConfigKey<number> {
  const read = (raw: string | undefined, path: string, values: ConfigValueResolver) =>
    values.resolveDuration(path, raw, Number(parseDuration(fallback)));
  return {
    ...defineConfigKey(shapes.durationSchema, appendDefault(fallback, description), read, formatDuration),
    name,
  };
}

/** Like `defineDurationKey`, but the value may also be `off`, which resolves to null. */
export function defineDurationOrOffKey(
  name: string,
  fallback: string,
  description: string,
): ConfigKey<number | null> {
  const read = (raw: string | undefined, path: string, values: ConfigValueResolver) =>
    raw === "off"
      ? values.resolve(path, null, null)
      : values.resolveDuration(path, raw, Number(parseDuration(fallback)));
  const format = (ms: number | null) => (ms === null ? "off" : formatDuration(ms));
  return {
    ...defineConfigKey(shapes.durationOrOffSchema, appendDefault(fallback, description), read, format),
    name,
  };
}

/**
 * Defines a key whose value is a size, resolved to bytes. `name` is the key in the file, which has no unit
 * suffix.
 */
export function defineSizeKey(name: string, fallback: string, description?: string): ConfigKey<number> {
  const read = (raw: string | number | undefined, path: string, values: ConfigValueResolver) =>
    values.resolveSize(path, raw, Number(parseSize(fallback)));
  return {
    ...defineConfigKey(shapes.sizeSchema, appendDefault(fallback, description), read, formatSize),
    name,
  };
}

/** Defines a key whose value is one or more bind addresses, resolved to a list. */
export function defineAddressListKey(fallback: string, description?: string): ConfigKey<string[]> {
  return defineConfigKey(
    shapes.bindAddressesSchema,
    appendDefault(fallback, description),
    (raw, path, values) => [values.resolve(path, raw, fallback)].flat().flatMap(splitBindEntries),
    (hosts) => hosts.join(" "),
  );
}

/** Defines a key whose value is `on` or `off`, resolved to a boolean. */
export function defineOnOffKey(fallback: "on" | "off", description?: string): ConfigKey<boolean> {
  return defineConfigKey(
    shapes.onOffSchema,
    appendDefault(fallback, description),
    (raw, path, values) => values.resolve<"on" | "off">(path, raw, fallback) === "on",
    (on) => (on ? "on" : "off"),
  );
}

/** Defines a key whose value is a directory, resolved to an absolute path. */
export function defineDirectoryKey(fallback: string, description?: string): ConfigKey<string> {
  return defineConfigKey(
    () => shapes.pathSchema("a directory"),
    appendDefault(fallback, description),
    (raw, path, values) => values.resolvePath(path, raw, fallback),
  );
}

/**
 * Defines a key whose value is a file, resolved to an absolute path or to null if unset. The second argument
 * is the text displayed for null.
 */
export function defineFileKey(description: string, whenUnset = "none"): ConfigKey<string | null> {
  return defineConfigKey(
    () => shapes.pathSchema("a file"),
    description,
    (raw, path, values) => values.resolveOptionalPath(path, raw),
    (path) => path ?? whenUnset,
  );
}

function appendDefault(fallback: unknown, description?: string): string {
  return description === undefined ? String(fallback) : `${description}; default: ${String(fallback)}`;
}
