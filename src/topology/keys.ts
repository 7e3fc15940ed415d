import type * as z from "zod";
import { bindAddresses } from "./names.ts";
import * as shapes from "./shapes.ts";
import { formatDuration, formatSize, parseDuration, parseSize } from "./units.ts";
import type { ValuesWithOrigin } from "./values-with-origin.ts";

/**
 * A key of the topology file, said once: how it may be written, what it comes to, and how `vedette config show` has it.
 *
 * `Value` is what the program works with, such as milliseconds or an absolute path.
 */
export interface Key<Value> {
  /** The key's name in the file, where the field has another name: `jitter` is kept as `jitterMs`. */
  name?: string;
  /** A function, since building costs milliseconds that a command without a topology file need not pay. */
  shape(): z.ZodType;
  /** @param written of that shape; undefined, or null for a section, where the file says nothing */
  read(written: unknown, path: string, values: ValuesWithOrigin): Value;
  rows(value: Value, path: string): Row[];
}

/** A key as `redis.port`, and its value in words. */
export type Row = [key: string, value: string];

/**
 * A key with one value.
 *
 * @param about its description in the JSON Schema
 * @param words the value for people
 */
export function key<Written, Value>(
  shape: () => z.ZodType<Written>,
  about: string | undefined,
  read: (written: Written | undefined, path: string, values: ValuesWithOrigin) => Value,
  words: (value: Value) => string = String,
): Key<Value> {
  return {
    shape: () => shapes.described(shape(), about).optional(),
    read: (written, path, values) => read(written as Written | undefined, path, values),
    rows: (value, path) => [[path, words(value)]],
  };
}

/** A key whose value is taken as it is written. `about` is its whole description. */
export function plain<Value>(
  shape: () => z.ZodType<Value>,
  fallback: Value,
  about?: string,
  words?: (value: Value) => string,
): Key<Value> {
  return key(shape, about, (written, path, values) => values.pick(path, written, fallback), words);
}

/** A key without a default: null where the file says nothing. */
export function withoutDefault<Value>(
  shape: () => z.ZodType<Value>,
  about?: string,
  words?: (value: Value | null) => string,
): Key<Value | null> {
  return plain<Value | null>(shape, null, about, words);
}

/** A key without a default, whose description ends with what holds then. */
export function optional<Value>(
  shape: () => z.ZodType<Value>,
  without: string,
  about: string,
): Key<Value | null> {
  return withoutDefault(shape, `${about}; ${without}`, (value) => String(value ?? without));
}

/** A text that its section cannot do without. */
export function required(
  shape: () => z.ZodType<string>,
  about: string,
  read = (written: string | undefined, path: string, values: ValuesWithOrigin) =>
    values.pick(path, written, ""),
): Key<string> {
  return { ...key(shape, about, read), shape: () => shape().describe(about) };
}

/** A key whose description ends with its default. So do those of all kinds below. */
export function defaulted<Value>(shape: () => z.ZodType<Value>, fallback: Value, about?: string): Key<Value> {
  return plain(shape, fallback, sentence(fallback, about));
}

export function choice<const Options extends readonly string[]>(
  options: Options,
  fallback: Options[number],
  about?: string,
): Key<Options[number]> {
  return defaulted<Options[number]>(() => shapes.oneOf(options), fallback, about);
}

export function flag(fallback: boolean, about?: string): Key<boolean> {
  return defaulted(shapes.yesNo, fallback, about);
}

export function whole(min: number, max: number, fallback: number, about?: string): Key<number> {
  return defaulted(() => shapes.whole(min, max), fallback, about);
}

export function port(fallback: number, about?: string): Key<number> {
  return defaulted(shapes.port, fallback, about);
}

export function portOrOff(fallback: number | "off", about?: string): Key<number | null> {
  const read = (port: number | "off") => (port === "off" ? null : port);
  return key(
    shapes.portOrOff,
    sentence(fallback, about),
    (written, path, values) => read(values.pick(path, written, fallback)),
    (port) => String(port ?? "off"),
  );
}

/** A span of time, kept in ms: the field says so, and `name` is without the unit. */
export function duration(name: string, fallback: string, about?: string): Key<number> {
  const read = (written: string | undefined, path: string, values: ValuesWithOrigin) =>
    values.duration(path, written, Number(parseDuration(fallback)));
  return { ...key(shapes.duration, sentence(fallback, about), read, formatDuration), name };
}

/** A size, kept in bytes in the same way. */
export function size(name: string, fallback: string, about?: string): Key<number> {
  const read = (written: string | number | undefined, path: string, values: ValuesWithOrigin) =>
    values.size(path, written, Number(parseSize(fallback)));
  return { ...key(shapes.size, sentence(fallback, about), read, formatSize), name };
}

export function addresses(fallback: string, about?: string): Key<string[]> {
  return key(
    shapes.addresses,
    sentence(fallback, about),
    (written, path, values) => [values.pick(path, written, fallback)].flat().flatMap(bindAddresses),
    (hosts) => hosts.join(" "),
  );
}

export function onOff(fallback: "on" | "off", about?: string): Key<boolean> {
  return key(
    shapes.onOff,
    sentence(fallback, about),
    (written, path, values) => values.pick<"on" | "off">(path, written, fallback) === "on",
    (on) => (on ? "on" : "off"),
  );
}

/** A directory, kept as an absolute path. */
export function directory(fallback: string, about?: string): Key<string> {
  return key(
    () => shapes.path("a directory"),
    sentence(fallback, about),
    (written, path, values) => values.path(path, written, fallback),
  );
}

/** A file, kept as an absolute path; null where none is named, which `without` says in words. */
export function file(about: string, without = "none"): Key<string | null> {
  return key(
    () => shapes.path("a file"),
    about,
    (written, path, values) => values.optionalPath(path, written),
    (path) => path ?? without,
  );
}

function sentence(fallback: unknown, about?: string): string {
  return about === undefined ? String(fallback) : `${about}; ${String(fallback)}`;
}
