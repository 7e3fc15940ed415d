import prettyMs from "pretty-ms";
import { totalOf, showKeys } from "../../operations/backup/manifest.ts";
import type { RestorePlan, RestoreResult } from "../../operations/restore/restore.ts";
import type { RestoreSource } from "../../operations/restore/source.ts";
import { printSteps } from "./steps.ts";
import { showBytes } from "../../topology/units.ts";
import type { Colours } from "./colours.ts";

/** The data that a restore takes away, the data that it brings, and, where somebody is to decide by it, each step. */
export function printRestorePlan(
  cluster: string,
  { what, keys, size, expired, ignoredProblems }: RestoreSource,
  { record, steps }: RestorePlan,
  { colours, withSteps }: { colours: Colours; withSteps: boolean },
): string {
  const all = showKeys(keys);
  const gone = `${expired} of ${all} ${expired === 1 ? "has" : "have"} run out since`;
  const lines = [
    `${colours.bold(what)}: ${all}, ${showBytes(size.memoryBytes)} in memory; ${describeVerification(ignoredProblems, colours)}.`,
    ...(expired === 0
      ? []
      : record.keepExpired
        ? [`${gone}: they come back without a lifetime.`]
        : [
            colours.yellow(`${gone}, and will be gone. --keep-expired brings them back, without a lifetime.`),
          ]),
    colours.yellow(
      `It takes the place of everything in ${colours.bold(cluster)}, which is down meanwhile. What it holds now is kept until you commit.`,
    ),
    `${record.master} gets the data and is master; the other nodes copy it from there${howMany(record.parallel)}.`,
    "",
  ];
  return lines.join("\n") + (withSteps ? printSteps(`restore ${what}`, steps, colours) : "");
}

function describeVerification(ignoredProblems: RestoreSource["ignoredProblems"], colours: Colours): string {
  if (ignoredProblems === null) return "it loads, but its contents were not compared with the source";
  return ignoredProblems.length === 0
    ? "it was loaded and is good"
    : colours.red("it has NOT passed verification");
}

function howMany(parallel: number | null): string {
  if (parallel === null) return ", all at once";
  return parallel === 1 ? ", one by one" : `, ${parallel} at a time`;
}

/** How it went, and the two ways on from there. */
export function printRestored(result: RestoreResult, colours: Colours): string {
  const { cluster, what, master, keys, expected, problems, epoch, ms } = result;
  const gone = totalOf(expected) - totalOf(keys);
  const head =
    problems.length === 0
      ? colours.green(
          `${cluster} holds ${what}: ${showKeys(keys)}${gone > 0 ? `; ${gone} more had run out` : ", as many as it should"}`,
        )
      : colours.red(`${cluster} does not hold all of ${what}: ${problems.join("; ")}`);
  return [
    head,
    `  master ${master}, config epoch ${epoch}, in ${prettyMs(ms)}`,
    "  the data from before is kept: vedette restore --commit deletes it, --rollback brings it back",
    "",
  ].join("\n");
}
