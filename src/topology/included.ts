import path from "node:path";
import { parseRedisConf, type ConfLine } from "./conf-lines.ts";
import {
  normalizeDirectiveName,
  getDirectiveShape,
  getSentinelDirectiveForm,
  type ConfFileKind,
} from "./directives.ts";
import type { DirectiveEntry, DirectiveLayer } from "./layers.ts";
import {
  canIgnoreIncludedDirective,
  validateDirectiveName,
  validateDirectiveValue,
} from "./owned-directives.ts";
import type { ProblemCollector } from "./problems.ts";
import type { SettingOrigin } from "./values-with-origin.ts";

/**
 * Included files, read into the topology.
 *
 * Redis itself must not: it writes what it has read from them into its own configuration, which then wins over the file,
 * and a `user` line that stands in both keeps it from starting.
 */

/** Gives the text of a file by its absolute path, or throws as fs does. */
export type ReadFile = (path: string) => string;

/** The context of an include: which files are read, and on whose behalf. */
export interface IncludeContext {
  file: ConfFileKind;
  /** `redis.config.include`, and where it stands. */
  origin: Extract<SettingOrigin, { from: "file" }>;
  /** Relative paths start from it. */
  baseDir: string;
  read: ReadFile;
  problems: ProblemCollector;
}

interface IncludedLine extends ConfLine {
  /** `/srv/redis/users.conf:3` */
  location: string;
}

/** The directives of the files at `paths`, a later one before an earlier one. Every problem names the file and the line. */
export function readIncludedLayer(paths: readonly string[], context: IncludeContext): DirectiveLayer {
  const layer: DirectiveLayer = new Map();
  const ignored: string[] = [];
  for (const line of paths.flatMap((includePath) => readIncludedLines(includePath, context, []))) {
    const { name, args } = stripSentinelPrefix(line);
    if (canIgnoreIncludedDirective(context.file, name)) {
      ignored.push(`${name} (${line.location})`);
      continue;
    }
    const rejection = validateDirectiveName(context.file, name) ?? validateDirectiveValue(name, [args]);
    if (rejection === null) layer.set(name, addLine(layer.get(name), name, args, line.location, context));
    else
      context.problems.error(context.origin.key, `${line.location} ${name} ${rejection.message}`, {
        hint: rejection.hint,
      });
  }
  if (ignored.length > 0) {
    const hint = "Vedette writes that itself: see `vedette config show`";
    context.problems.info(context.origin.key, `has settings that count for nothing: ${ignored.join(", ")}`, {
      hint,
    });
  }
  return layer;
}

function readIncludedLines(
  includePath: string,
  context: IncludeContext,
  ancestors: readonly string[],
): IncludedLine[] {
  const { problems, origin, baseDir, read } = context;
  const file = path.resolve(baseDir, includePath);
  if (ancestors.includes(file)) {
    problems.error(origin.key, `${file} includes itself`);
    return [];
  }
  let lines;
  try {
    lines = parseRedisConf(read(file));
  } catch {
    // A server that is about to start says what is wrong with it, or has it in its image; nobody else needs it.
    return [{ name: "include", args: [file], location: ancestors.at(-1) ?? file }];
  }
  return lines.flatMap(({ name, args, line }) =>
    name === "include"
      ? args.flatMap((nestedPath) =>
          readIncludedLines(path.resolve(path.dirname(file), nestedPath), context, [...ancestors, file]),
        )
      : [{ name: normalizeDirectiveName(name), args, location: `${file}:${line}` }],
  );
}

/** `sentinel notification-script mymaster /x` → `notification-script /x`, as the topology file has it. */
function stripSentinelPrefix(line: IncludedLine): ConfLine {
  const [key = "", ...args] = line.args;
  if (line.name !== "sentinel") return line;
  return {
    name: key.toLowerCase(),
    args: getSentinelDirectiveForm(key.toLowerCase()) === "named" ? args.slice(1) : args,
  };
}

/** Of what may stand once, the last line counts. */
function addLine(
  previous: DirectiveEntry | undefined,
  name: string,
  args: string[],
  location: string,
  context: IncludeContext,
): DirectiveEntry {
  const { file, origin } = context;
  const isSingleLine = ["word", "line"].includes(getDirectiveShape(file, name) ?? "");
  return {
    lines: isSingleLine ? [args] : [...(previous?.lines ?? []), args],
    origin: { ...origin, included: location },
  };
}
