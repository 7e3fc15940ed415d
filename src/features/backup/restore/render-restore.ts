import prettyMs from "pretty-ms";
import { sumKeyCounts, formatTotalKeys } from "../backup-manifest.ts";
import type { RestorePlan, RestoreResult } from "./restore.ts";
import type { RestoreSource } from "./restore-source.ts";
import { renderPlanSteps } from "../../../terminal/render-steps.ts";
import { formatBytes } from "../../../base/units.ts";
import type { Colors } from "../../../terminal/colors.ts";

/**
 * Renders a restore plan: the data to be restored and the data that it replaces. Lists the individual steps
 * if `withSteps` is set, for a dry run or a confirmation prompt.
 */
export function renderRestorePlan(
  cluster: string,
  { source: sourceName, keys, size, expired, ignoredProblems }: RestoreSource,
  { record, steps }: RestorePlan,
  { colours: colors, withSteps }: { colours: Colors; withSteps: boolean },
): string {
  const keyCount = formatTotalKeys(keys);
  const expiredNotice = `${expired} of ${keyCount} ${expired === 1 ? "has" : "have"} run out since`;
  const lines = [
    `${colors.bold(sourceName)}: ${keyCount}, ${formatBytes(size.memoryBytes)} in memory; ${describeVerification(ignoredProblems, colors)}.`,
    ...(expired === 0
      ? []
      : record.keepExpired
        ? [`${expiredNotice}: they come back without a lifetime.`]
        : [
            colors.yellow(
              `${expiredNotice}, and will be gone. --keep-expired brings them back, without a lifetime.`,
            ),
          ]),
    colors.yellow(
      `It takes the place of everything in ${colors.bold(cluster)}, which is down meanwhile. What it holds now is kept until you commit.`,
    ),
    `${record.master} gets the data and is master; the other nodes copy it from there${describeParallelism(record.parallel)}.`,
    "",
  ];
  return lines.join("\n") + (withSteps ? renderPlanSteps(`restore ${sourceName}`, steps, colors) : "");
}

function describeVerification(ignoredProblems: RestoreSource["ignoredProblems"], colors: Colors): string {
  if (ignoredProblems === null) return "it loads, but its contents were not compared with the source";
  return ignoredProblems.length === 0
    ? "it was loaded and is good"
    : colors.red("it has NOT passed verification");
}

function describeParallelism(parallel: number | null): string {
  if (parallel === null) return ", all at once";
  return parallel === 1 ? ", one by one" : `, ${parallel} at a time`;
}

/** Renders the result of a restore, with the commands to commit it or roll it back. */
export function renderRestoreResult(result: RestoreResult, colors: Colors): string {
  const { cluster, source: sourceName, master, keys, expected, problems, epoch, durationMs } = result;
  const expiredCount = sumKeyCounts(expected) - sumKeyCounts(keys);
  const headline =
    problems.length === 0
      ? colors.green(
          `${cluster} holds ${sourceName}: ${formatTotalKeys(keys)}${expiredCount > 0 ? `; ${expiredCount} more had run out` : ", as many as it should"}`,
        )
      : colors.red(`${cluster} does not hold all of ${sourceName}: ${problems.join("; ")}`);
  return [
    headline,
    `  master ${master}, config epoch ${epoch}, in ${prettyMs(durationMs)}`,
    "  the data from before is kept: vedette restore --commit deletes it, --rollback brings it back",
    "",
  ].join("\n");
}
