import { normalizeDirectiveName, getDirectiveValueFormat, type ConfFileKind } from "./directives.ts";
import { mergeDirectiveLayers, type DirectiveEntry, type DirectiveLayer } from "./directive-layers.ts";
import {
  isSensitiveDirective,
  validateDirectiveName,
  validateDirectiveValue,
  type DirectiveRejection,
} from "./reserved-directives.ts";
import type { ConfigProblemCollector } from "./config-problems.ts";
import { splitArguments } from "./conf-parser.ts";
import { readIncludedDirectives, type IncludeDirectiveContext } from "./included-files.ts";
import { toRedisSpelling, findDirectivePathProblem } from "./directive-spellings.ts";

type RawScalar = string | number | boolean;
type RawValue = RawScalar | RawScalar[];

/** The dependencies needed to read a `config` mapping: the problem collector and access to included files. */
export type DirectiveLayerReadContext = Pick<IncludeDirectiveContext, "problems" | "baseDir" | "read">;

/**
 * Converts the `config` mapping at `key` (such as `redis.config`) and its included files to a directive
 * layer. Reports every invalid entry to `problems`.
 */
export function readDirectiveLayer(
  file: ConfFileKind,
  key: string,
  config: Record<string, RawValue> | null | undefined,
  { problems, ...files }: DirectiveLayerReadContext,
): DirectiveLayer {
  const layer: DirectiveLayer = new Map();
  for (const [rawName, value] of Object.entries(config ?? {})) {
    const name = normalizeDirectiveName(rawName);
    const path = `${key}.${rawName}`;
    if (layer.has(name)) {
      problems.error(path, `is a duplicate of ${name}`, {
        atKey: true,
        hint: "remove one of the two entries",
      });
      continue;
    }
    const entry = readDirective(file, { name, path }, value, problems);
    if (entry === null) continue;
    const pathProblem = findDirectivePathProblem(name, entry.lines);
    if (pathProblem === null) layer.set(name, entry);
    else problems.error(path, pathProblem.message, { hint: pathProblem.hint });
  }
  const include = layer.get("include");
  layer.delete("include");
  if (include?.origin.from !== "file") return layer;
  const includeContext = { file, origin: include.origin, problems, ...files };
  return mergeOverIncluded(layer, readIncludedDirectives(include.lines.flat(), includeContext));
}

/**
 * Merges directives from `vedette.yaml` over those from included files. Repeatable directives are appended
 * instead of replaced.
 */
function mergeOverIncluded(inline: DirectiveLayer, included: DirectiveLayer): DirectiveLayer {
  const layer = mergeDirectiveLayers([included, inline]);
  for (const [name, { lines, origin }] of inline) {
    const includedLines =
      getDirectiveValueFormat("redis", name) === "lines" ? (included.get(name)?.lines ?? []) : [];
    layer.set(name, { lines: [...includedLines, ...lines], origin });
  }
  return layer;
}

function readDirective(
  file: ConfFileKind,
  { name, path }: { name: string; path: string },
  value: RawValue,
  problems: ConfigProblemCollector,
): DirectiveEntry | null {
  const refusal = validateDirectiveName(file, name);
  if (refusal !== null) {
    problems.error(path, refusal.message, { atKey: true, hint: refusal.hint });
    return null;
  }
  const parsed = parseDirectiveValue(file, name, value);
  if (!("lines" in parsed)) {
    const found = isSensitiveDirective(name) ? {} : { found: value };
    problems.error(path, parsed.message, { ...found, hint: parsed.hint });
    return null;
  }
  const position = problems.positions.keys.get(path) ?? { line: 1, column: 1 };
  return { lines: parsed.lines, origin: { from: "file", key: path, ...position } };
}

/**
 * Parses a directive's value into lines, each a list of unquoted arguments. Returns the reason instead if the
 * value is invalid.
 */
export function parseDirectiveValue(
  file: ConfFileKind,
  name: string,
  value: RawValue,
): { lines: string[][] } | DirectiveRejection {
  const reject = (message: string) => ({ message, hint: null });
  const items = [value].flat().map((item) => toRedisSpelling(file, name, formatScalar(item)));
  if (items.some((item) => item.includes("\0")))
    return reject("must not contain a NUL character: Redis would ignore everything after it");
  const shape = getDirectiveValueFormat(file, name);
  if (shape === "word" && Array.isArray(value)) return reject("must be a single value, not a list");
  const lines =
    shape === "line" || shape === "lines" ? splitItems(items, shape) : items.map((item) => [item]);
  if (lines === null) return reject("has unbalanced quotes");
  return validateDirectiveValue(name, lines) ?? { lines };
}

function formatScalar(value: RawScalar): string {
  return typeof value === "boolean" ? (value ? "yes" : "no") : String(value);
}

function splitItems(items: readonly string[], shape: "line" | "lines"): string[][] | null {
  const lines = items.map((item) => (item.trim() === "" ? [""] : splitArguments(item)));
  if (lines.includes(null)) return null;
  const split = lines.filter((line) => line !== null);
  return shape === "lines" ? split : [split.flat()];
}
