import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { RestoreOutcome, RollbackPlan } from "./finish-restore.ts";

/** Renders which copy a rollback loads, unless the previous data is already in place, and whether it deletes the current data. */
export function renderRollbackPlan(
  { rollbackSource: source, spaceProblem }: RollbackPlan,
  colors: Colors,
): string {
  if (source === null) return "";
  const text = `${source.node} loads its copy of the previous data and becomes master; the other nodes resync from it.`;
  const warning = `${source.node} was not observed in sync with a master before the restore, so its copy may lack recent writes.`;
  const deletion = `This deletes the current data, with all writes and safety copies since the restore, because ${spaceProblem}.`;
  return [
    text,
    ...(source.isCurrent ? [] : [colors.yellow(warning)]),
    ...(spaceProblem === null ? [] : [colors.yellow(deletion)]),
  ].join("\n");
}

/** Renders the result of a commit or a rollback, with the safety copy that has the data which it displaced. */
export function renderRestoreOutcome(
  cluster: string,
  { source, state, safetyCopies }: RestoreOutcome,
): string {
  const [headline, displaced, replacedBy] =
    state === "committed"
      ? [`the restore of ${source} is committed`, "the previous data", "restore"]
      : [
          `the restore was rolled back; ${cluster} has its previous data again`,
          "the data from before the rollback",
          "rollback",
        ];
  const best = safetyCopies.find((copy) => copy.replacedBy === replacedBy);
  if (best === undefined) return headline;
  const more =
    safetyCopies.length === 1 ? "" : `; ${formatAdvice(vedette`backup list`)} shows the other copies`;
  return [
    headline,
    `  ${displaced} stays in the safety copy ${best.id} until ${formatUtcTime(Date.parse(best.expiresAt))}${more}`,
    `  run ${formatAdvice(vedette`restore ${best.id} --keys ${"*"} --dry-run`)} to compare it with the cluster`,
  ].join("\n");
}
