import type * as z from "zod";
import { splitBindEntries } from "./names.ts";
import * as shapes from "./shapes.ts";
import { formatDuration, formatSize, parseDuration, parseSize } from "./units.ts";
import type { ValueResolver } from "./values-with-origin.ts";

/**
 * A key of the topology file, said once: how it may be written, what it comes to, and how `vedette config show` has it.
 *
 * `Value` is what the program works with, such as milliseconds or an absolute path.
 */
export interface ConfigKey<Value> {
  /** The key's name in the file, where the field has another name: `jitter` is kept as `jitterMs`. */
  name?: string;
  /** A function, since building costs milliseconds that a command without a topology file need not pay. */
  createSchema(): z.ZodType;
  /** @param written of that shape; undefined, or null for a section, where the file says nothing */
  read(raw: unknown, path: string, values: ValueResolver): Value;
  toRows(value: Value, path: string): SettingRow[];
}

/** A key as `redis.port`, and its value in words. */
export type SettingRow = [key: string, value: string];

/**
 * A key with one value.
 *
 * @param about its description in the JSON Schema
 * @param words the value for people
 */
export function defineKey<Written, Value>(
  createSchema: () => z.ZodType<Written>,
  description: string | undefined,
  read: (raw: Written | undefined, path: string, values: ValueResolver) => Value,
  format: (value: Value) => string = String,
): ConfigKey<Value> {
  return {
    createSchema: () => shapes.withDescription(createSchema(), description).optional(),
    read: (raw, path, values) => read(raw as Written | undefined, path, values),
    toRows: (value, path) => [[path, format(value)]],
  };
}

/** A key whose value is taken as it is written. `about` is its whole description. */
export function plainKey<Value>(
  createSchema: () => z.ZodType<Value>,
  fallback: Value,
  description?: string,
  format?: (value: Value) => string,
): ConfigKey<Value> {
  return defineKey(
    createSchema,
    description,
    (raw, path, values) => values.resolve(path, raw, fallback),
    format,
  );
}

/** A key without a default: null where the file says nothing. */
export function nullableKey<Value>(
  createSchema: () => z.ZodType<Value>,
  description?: string,
  format?: (value: Value | null) => string,
): ConfigKey<Value | null> {
  return plainKey<Value | null>(createSchema, null, description, format);
}

/** A key without a default, whose description ends with what holds then. */
export function optionalKey<Value>(
  createSchema: () => z.ZodType<Value>,
  whenUnset: string,
  description: string,
): ConfigKey<Value | null> {
  return nullableKey(createSchema, `${description}; ${whenUnset}`, (value) => String(value ?? whenUnset));
}

/** A text that its section cannot do without. */
export function requiredKey(
  createSchema: () => z.ZodType<string>,
  description: string,
  read = (raw: string | undefined, path: string, values: ValueResolver) => values.resolve(path, raw, ""),
): ConfigKey<string> {
  return {
    ...defineKey(createSchema, description, read),
    createSchema: () => createSchema().describe(description),
  };
}

/** A key whose description ends with its default. So do those of all kinds below. */
export function keyWithDefault<Value>(
  createSchema: () => z.ZodType<Value>,
  fallback: Value,
  description?: string,
): ConfigKey<Value> {
  return plainKey(createSchema, fallback, appendDefault(fallback, description));
}

export function enumKey<const Options extends readonly string[]>(
  options: Options,
  fallback: Options[number],
  description?: string,
): ConfigKey<Options[number]> {
  return keyWithDefault<Options[number]>(() => shapes.enumSchema(options), fallback, description);
}

export function booleanKey(fallback: boolean, description?: string): ConfigKey<boolean> {
  return keyWithDefault(shapes.booleanSchema, fallback, description);
}

export function integerKey(
  min: number,
  max: number,
  fallback: number,
  description?: string,
): ConfigKey<number> {
  return keyWithDefault(() => shapes.integerSchema(min, max), fallback, description);
}

export function portKey(fallback: number, description?: string): ConfigKey<number> {
  return keyWithDefault(shapes.portSchema, fallback, description);
}

export function portOrOffKey(fallback: number | "off", description?: string): ConfigKey<number | null> {
  const toNullablePort = (port: number | "off") => (port === "off" ? null : port);
  return defineKey(
    shapes.portOrOffSchema,
    appendDefault(fallback, description),
    (raw, path, values) => toNullablePort(values.resolve(path, raw, fallback)),
    (port) => String(port ?? "off"),
  );
}

/** A span of time, kept in ms: the field says so, and `name` is without the unit. */
export function durationKey(name: string, fallback: string, description?: string): ConfigKey<number> {
  const read = (raw: string | undefined, path: string, values: ValueResolver) =>
    values.resolveDuration(path, raw, Number(parseDuration(fallback)));
  return {
    ...defineKey(shapes.durationSchema, appendDefault(fallback, description), read, formatDuration),
    name,
  };
}

/** A size, kept in bytes in the same way. */
export function sizeKey(name: string, fallback: string, description?: string): ConfigKey<number> {
  const read = (raw: string | number | undefined, path: string, values: ValueResolver) =>
    values.resolveSize(path, raw, Number(parseSize(fallback)));
  return { ...defineKey(shapes.sizeSchema, appendDefault(fallback, description), read, formatSize), name };
}

export function addressListKey(fallback: string, description?: string): ConfigKey<string[]> {
  return defineKey(
    shapes.bindAddressesSchema,
    appendDefault(fallback, description),
    (raw, path, values) => [values.resolve(path, raw, fallback)].flat().flatMap(splitBindEntries),
    (hosts) => hosts.join(" "),
  );
}

export function onOffKey(fallback: "on" | "off", description?: string): ConfigKey<boolean> {
  return defineKey(
    shapes.onOffSchema,
    appendDefault(fallback, description),
    (raw, path, values) => values.resolve<"on" | "off">(path, raw, fallback) === "on",
    (on) => (on ? "on" : "off"),
  );
}

/** A directory, kept as an absolute path. */
export function directoryKey(fallback: string, description?: string): ConfigKey<string> {
  return defineKey(
    () => shapes.pathSchema("a directory"),
    appendDefault(fallback, description),
    (raw, path, values) => values.resolvePath(path, raw, fallback),
  );
}

/** A file, kept as an absolute path; null where none is named, which `without` says in words. */
export function fileKey(description: string, whenUnset = "none"): ConfigKey<string | null> {
  return defineKey(
    () => shapes.pathSchema("a file"),
    description,
    (raw, path, values) => values.resolveOptionalPath(path, raw),
    (path) => path ?? whenUnset,
  );
}

function appendDefault(fallback: unknown, description?: string): string {
  return description === undefined ? String(fallback) : `${description}; ${String(fallback)}`;
}
