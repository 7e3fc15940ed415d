import path from "node:path";
import { parseConf, type ConfLine } from "./conf-lines.ts";
import { canonicalDirective, directiveShape, sentinelForm, type ConfigFile } from "./directives.ts";
import type { Entry, Layer } from "./layers.ts";
import { isOfAPlace, refusedName, refusedValue } from "./owned-directives.ts";
import type { Problems } from "./problems.ts";
import type { Origin } from "./values-with-origin.ts";

/**
 * Included files, read into the topology.
 *
 * Redis itself must not: it writes what it has read from them into its own configuration, which then wins over the file,
 * and a `user` line that stands in both keeps it from starting.
 */

/** Gives the text of a file by its absolute path, or throws as fs does. */
export type ReadFile = (path: string) => string;

/** The context of an include: which files are read, and on whose behalf. */
export interface Including {
  file: ConfigFile;
  /** `redis.config.include`, and where it stands. */
  origin: Extract<Origin, { from: "file" }>;
  /** Relative paths start from it. */
  baseDir: string;
  read: ReadFile;
  problems: Problems;
}

interface Line extends ConfLine {
  /** `/srv/redis/users.conf:3` */
  at: string;
}

/** The directives of the files at `paths`, a later one before an earlier one. Every problem names the file and the line. */
export function includedLayer(paths: readonly string[], including: Including): Layer {
  const layer: Layer = new Map();
  const places: string[] = [];
  for (const line of paths.flatMap((each) => linesOf(each, including, []))) {
    const { name, args } = withoutPrefix(line);
    if (isOfAPlace(including.file, name)) {
      places.push(`${name} (${line.at})`);
      continue;
    }
    const wrong = refusedName(including.file, name) ?? refusedValue(name, [args]);
    if (wrong === null) layer.set(name, joined(layer.get(name), name, args, line.at, including));
    else
      including.problems.error(including.origin.key, `${line.at} ${name} ${wrong.message}`, {
        hint: wrong.hint,
      });
  }
  if (places.length > 0) {
    const hint = "Vedette writes that itself: see `vedette config show`";
    including.problems.info(
      including.origin.key,
      `has settings that count for nothing: ${places.join(", ")}`,
      { hint },
    );
  }
  return layer;
}

function linesOf(written: string, including: Including, above: readonly string[]): Line[] {
  const { problems, origin, baseDir, read } = including;
  const file = path.resolve(baseDir, written);
  if (above.includes(file)) {
    problems.error(origin.key, `${file} includes itself`);
    return [];
  }
  let lines;
  try {
    lines = parseConf(read(file));
  } catch {
    // A server that is about to start says what is wrong with it, or has it in its image; nobody else needs it.
    return [{ name: "include", args: [file], at: above.at(-1) ?? file }];
  }
  return lines.flatMap(({ name, args, line }) =>
    name === "include"
      ? args.flatMap((each) => linesOf(path.resolve(path.dirname(file), each), including, [...above, file]))
      : [{ name: canonicalDirective(name), args, at: `${file}:${line}` }],
  );
}

/** `sentinel notification-script mymaster /x` → `notification-script /x`, as the topology file has it. */
function withoutPrefix(line: Line): ConfLine {
  const [key = "", ...args] = line.args;
  if (line.name !== "sentinel") return line;
  return {
    name: key.toLowerCase(),
    args: sentinelForm(key.toLowerCase()) === "named" ? args.slice(1) : args,
  };
}

/** Of what may stand once, the last line counts. */
function joined(
  before: Entry | undefined,
  name: string,
  args: string[],
  at: string,
  including: Including,
): Entry {
  const { file, origin } = including;
  const once = ["word", "line"].includes(directiveShape(file, name) ?? "");
  return { lines: once ? [args] : [...(before?.lines ?? []), args], origin: { ...origin, included: at } };
}
