import path from "node:path";
import { advise, vedette } from "../base/remedy.ts";
import { UserTextError } from "../base/user-text.ts";
import { parseRedisConf, type ConfLine } from "./conf-parser.ts";
import {
  normalizeDirectiveName,
  getDirectiveValueFormat,
  getSentinelDirectiveForm,
  type ConfFileKind,
} from "./directives.ts";
import type { DirectiveEntry, DirectiveLayer } from "./directive-layers.ts";
import {
  canIgnoreIncludedDirective,
  validateDirectiveName,
  validateDirectiveValue,
} from "./reserved-directives.ts";
import type { ConfigProblemCollector } from "./config-problems.ts";
import type { SettingOrigin } from "./value-resolver.ts";
import { findDirectivePathProblem } from "./directive-spellings.ts";

/**
 * Reads the files named by `include` directives into the topology.
 *
 * Redis must not include them itself. It would copy their directives into its own configuration file, where
 * they would override later edits to the included file. A `user` line that is in both files also prevents
 * Redis from starting.
 */

/** Returns the text of the file at an absolute path. Throws the same errors as `readUserText`. */
export type ReadFile = (path: string) => string;

/** The context for reading the files of one `include` directive. */
export interface IncludeDirectiveContext {
  file: ConfFileKind;
  /** The key, such as `redis.config.include`, and its position in the configuration file. */
  origin: Extract<SettingOrigin, { from: "file" }>;
  /** The directory against which relative paths are resolved. */
  baseDir: string;
  read: ReadFile;
  problems: ConfigProblemCollector;
}

interface IncludedLine extends ConfLine {
  /** The file and line number, such as `/srv/redis/users.conf:3`. */
  location: string;
}

/**
 * Reads the included files into a directive layer, in which later files override earlier ones. Every reported
 * problem names the file and line.
 */
export function readIncludedDirectives(
  paths: readonly string[],
  context: IncludeDirectiveContext,
): DirectiveLayer {
  const layer: DirectiveLayer = new Map();
  const ignored: string[] = [];
  for (const line of paths.flatMap((includePath) => readIncludedLines(includePath, context, []))) {
    const { name, args } = stripSentinelPrefix(line);
    if (canIgnoreIncludedDirective(context.file, name)) {
      ignored.push(`${name} (${line.location})`);
      continue;
    }
    const rejection =
      validateDirectiveName(context.file, name) ??
      validateDirectiveValue(name, [args]) ??
      findDirectivePathProblem(name, [args]);
    if (rejection === null) layer.set(name, addLine(layer.get(name), name, args, line.location, context));
    else
      context.problems.error(context.origin.key, `${line.location} ${name} ${rejection.message}`, {
        hint: rejection.hint,
      });
  }
  if (ignored.length > 0) {
    const hint = advise`Vedette manages these settings; run ${vedette`config show`} to see the effective values`;
    context.problems.info(context.origin.key, `contains settings that are ignored: ${ignored.join(", ")}`, {
      hint,
    });
  }
  return layer;
}

function readIncludedLines(
  includePath: string,
  context: IncludeDirectiveContext,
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
  } catch (error) {
    if (error instanceof UserTextError) {
      problems.error(origin.key, `${file}: ${error.message}`, { hint: error.remedy });
      return [];
    }
    // Leave the `include` to the server, which reports the error at startup or finds the file in its image.
    // No other operation needs the file.
    return [{ name: "include", args: [file], location: ancestors.at(-1) ?? file }];
  }
  // An `include` with a misspelled path stays a line, which the caller reports.
  return lines.flatMap(({ name, args, line }) =>
    name === "include" && findDirectivePathProblem(name, [args]) === null
      ? args.flatMap((nestedPath) =>
          readIncludedLines(path.resolve(path.dirname(file), nestedPath), context, [...ancestors, file]),
        )
      : [{ name: normalizeDirectiveName(name), args, location: `${file}:${line}` }],
  );
}

/**
 * Converts a line to its form in `vedette.yaml`: `sentinel notification-script mymaster /x` →
 * `notification-script /x`.
 */
function stripSentinelPrefix(line: IncludedLine): ConfLine {
  const [key = "", ...args] = line.args;
  if (line.name !== "sentinel") return line;
  return {
    name: key.toLowerCase(),
    args: getSentinelDirectiveForm(key.toLowerCase()) === "named" ? args.slice(1) : args,
  };
}

/** Adds a line to a directive's entry. If the directive is not repeatable, the last line wins. */
function addLine(
  previous: DirectiveEntry | undefined,
  name: string,
  args: string[],
  location: string,
  context: IncludeDirectiveContext,
): DirectiveEntry {
  const { file, origin } = context;
  const isSingleLine = ["word", "line"].includes(getDirectiveValueFormat(file, name) ?? "");
  const lines = isSingleLine ? [] : (previous?.lines ?? []);
  lines.push(args); // a copy for each line would take quadratic time
  return {
    lines,
    origin: { ...origin, included: location },
  };
}
