import { canonicalDirective, directiveShape, type ConfigFile } from "./directives.ts";
import { merge, type Entry, type Layer } from "./layers.ts";
import { isSensitive, refusedName, refusedValue, type Refusal } from "./owned-directives.ts";
import type { Problems } from "./problems.ts";
import { splitArguments } from "./conf-lines.ts";
import { includedLayer, type Including } from "./included.ts";

type RawScalar = string | number | boolean;
type RawValue = RawScalar | RawScalar[];

/** The context that the reading of a `config` mapping needs beside it. */
export type Sources = Pick<Including, "problems" | "baseDir" | "read">;

/** The `config` mapping at `key` (such as `redis.config`), with every problem of it reported. */
export function fileLayer(
  file: ConfigFile,
  key: string,
  config: Record<string, RawValue> | null | undefined,
  { problems, ...files }: Sources,
): Layer {
  const layer: Layer = new Map();
  for (const [written, value] of Object.entries(config ?? {})) {
    const name = canonicalDirective(written);
    const path = `${key}.${written}`;
    if (layer.has(name)) {
      problems.error(path, `sets ${name} a second time`, { atKey: true, hint: "keep one of them" });
      continue;
    }
    const entry = readDirective(file, { name, path }, value, problems);
    if (entry !== null) layer.set(name, entry);
  }
  const include = layer.get("include");
  layer.delete("include");
  if (include?.origin.from !== "file") return layer;
  const from = { file, origin: include.origin, problems, ...files };
  return over(layer, includedLayer(include.lines.flat(), from));
}

/** A directive that stands beside `include` comes after what the files have; where several lines may be, it adds to them. */
function over(own: Layer, included: Layer): Layer {
  const layer = merge([included, own]);
  for (const [name, { lines, origin }] of own) {
    const before = directiveShape("redis", name) === "lines" ? (included.get(name)?.lines ?? []) : [];
    layer.set(name, { lines: [...before, ...lines], origin });
  }
  return layer;
}

function readDirective(
  file: ConfigFile,
  { name, path }: { name: string; path: string },
  value: RawValue,
  problems: Problems,
): Entry | null {
  const refusal = refusedName(file, name);
  if (refusal !== null) {
    problems.error(path, refusal.message, { atKey: true, hint: refusal.hint });
    return null;
  }
  const read = directiveLines(file, name, value);
  if (!("lines" in read)) {
    const found = isSensitive(name) ? {} : { found: value };
    problems.error(path, read.message, { ...found, hint: read.hint });
    return null;
  }
  const place = problems.places.keys.get(path) ?? { line: 1, column: 1 };
  return { lines: read.lines, origin: { from: "file", key: path, ...place } };
}

/** The lines of a directive (each a list of unquoted arguments), or what is wrong with its value. */
export function directiveLines(
  file: ConfigFile,
  name: string,
  value: RawValue,
): { lines: string[][] } | Refusal {
  const wrong = (message: string) => ({ message, hint: null });
  const items = [value].flat().map(text);
  if (items.some((item) => item.includes("\0")))
    return wrong("must not contain a NUL character: Redis would read only what stands before it");
  const shape = directiveShape(file, name);
  if (shape === "word" && Array.isArray(value)) return wrong("takes one value, not a list");
  const lines =
    shape === "line" || shape === "lines" ? severalArguments(items, shape) : items.map((item) => [item]);
  if (lines === null) return wrong("has quotes that do not balance");
  return refusedValue(name, lines) ?? { lines };
}

function text(value: RawScalar): string {
  return typeof value === "boolean" ? (value ? "yes" : "no") : String(value);
}

function severalArguments(items: readonly string[], shape: "line" | "lines"): string[][] | null {
  const lines = items.map((item) => (item.trim() === "" ? [""] : splitArguments(item)));
  if (lines.includes(null)) return null;
  const split = lines.filter((line) => line !== null);
  return shape === "lines" ? split : [split.flat()];
}
