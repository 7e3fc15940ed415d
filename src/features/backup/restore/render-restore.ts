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
  const expiredNotice = `${expired} of ${keyCount} ${expired === 1 ? "has" : "have"} expired since the data was saved`;
  const lines = [
    `${colors.bold(sourceName)}: ${keyCount}, ${formatBytes(size.memoryBytes)} in memory; ${describeVerification(ignoredProblems, colors)}.`,
    ...(expired === 0
      ? []
      : record.keepExpired
        ? [`${expiredNotice}. Expired keys will be restored without a TTL.`]
        : [
            colors.yellow(
              `${expiredNotice} and will not be restored. Pass --keep-expired to restore expired keys without a TTL.`,
            ),
          ]),
    colors.yellow(
      `This replaces all data in ${colors.bold(cluster)}, and the cluster is down during the restore. The current data is kept until you commit the restore.`,
    ),
    `${record.master} loads the data and becomes master; the other nodes resync from it${describeParallelism(record.parallel)}.`,
    "",
  ];
  return lines.join("\n") + (withSteps ? renderPlanSteps(`restore ${sourceName}`, steps, colors) : "");
}

function describeVerification(ignoredProblems: RestoreSource["ignoredProblems"], colors: Colors): string {
  if (ignoredProblems === null) return "the data loads, but was not compared with its source";
  return ignoredProblems.length === 0
    ? "the backup passed verification"
    : colors.red("the backup has NOT passed verification");
}

function describeParallelism(parallel: number | null): string {
  if (parallel === null) return ", all at once";
  return parallel === 1 ? ", one at a time" : `, ${parallel} at a time`;
}

/** Renders the result of a restore, with the commands to commit it or roll it back. */
export function renderRestoreResult(result: RestoreResult, colors: Colors): string {
  const { cluster, source: sourceName, master, keys, expected, problems, epoch, durationMs } = result;
  const expiredCount = sumKeyCounts(expected) - sumKeyCounts(keys);
  const headline =
    problems.length === 0
      ? colors.green(
          `restored ${sourceName} to ${cluster}: ${formatTotalKeys(keys)}${expiredCount > 0 ? `; another ${expiredCount} had expired` : ", as expected"}`,
        )
      : colors.red(`${cluster} is missing keys after the restore of ${sourceName}: ${problems.join("; ")}`);
  return [
    headline,
    `  master ${master}, config epoch ${epoch}, in ${prettyMs(durationMs)}`,
    "  the previous data is kept: run `vedette restore --commit` to delete it, or `vedette restore --rollback` to return to it",
    "",
  ].join("\n");
}
