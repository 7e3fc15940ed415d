import { formatSize, parseSize } from "../base/units.ts";
import { findPathProblem, type PathProblem } from "../base/path-spelling.ts";
import { getDirectiveValueFormat, type ConfFileKind } from "./directives.ts";
import { OFF_PATTERN, SWITCH_PATTERN } from "./value-schemas.ts";

/** The directives with a size among their arguments, from config.c in Redis 7.0. */
const SIZE_DIRECTIVE =
  /^(?:maxmemory(?:-clients)?|repl-backlog-size|auto-aof-rewrite-min-size|proto-max-bulk-len|.+-(?:buffer-limit|sendbuf-limit|bytes|listpack-value))$/;
/** Matches a number with a unit, as a whole argument. */
const SIZE_ARGUMENT = /(?<!\S)[\d.]+ ?[kmgt]?i?b?(?!\S)/gi;
/** Matches the sizes that Redis itself accepts. */
const REDIS_SIZE = /^\d+(?:b|[kmg]b?)?$/i;

/** The directives whose value is free text, in which `on` is a name. */
const TEXT_DIRECTIVE = /(?:name|file|dir|ident|template|socket|script)$/;

/**
 * Converts the spellings that the rest of `vedette.yaml` accepts to those of Redis: `2Gi` to `2gb`, and `on` to `yes`.
 * Returns any other value unchanged, including that of an unknown directive.
 */
export function toRedisSpelling(file: ConfFileKind, name: string, value: string): string {
  if (SIZE_DIRECTIVE.test(name))
    return value.replaceAll(SIZE_ARGUMENT, (size) => {
      const bytes = REDIS_SIZE.test(size) ? null : parseSize(size);
      return bytes === null ? size : formatSize(bytes);
    });
  const canBeSwitch = getDirectiveValueFormat(file, name) === "word" && !TEXT_DIRECTIVE.test(name);
  if (!canBeSwitch || !SWITCH_PATTERN.test(value) || /^(?:yes|no)$/i.test(value)) return value;
  return OFF_PATTERN.test(value) ? "no" : "yes";
}

/** The directives whose first argument is a path, which Redis does not expand either. */
const PATH_DIRECTIVE =
  /^(?:aclfile|loadmodule|unixsocket|tls-.+-(?:file|dir)|(?:notification|client-reconfig)-script)$/;

/** Returns the problem with a path in a directive's lines, or null if it has none. */
export function findDirectivePathProblem(name: string, lines: readonly string[][]): PathProblem | null {
  const paths =
    name === "include"
      ? lines.flat()
      : PATH_DIRECTIVE.test(name)
        ? lines.flatMap((args) => args[0] ?? [])
        : [];
  return paths.flatMap((path) => findPathProblem(path) ?? [])[0] ?? null;
}
