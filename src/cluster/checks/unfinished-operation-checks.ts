import { createFinding, type Finding } from "../finding.ts";
import { formatList, type ClusterView } from "../cluster-view.ts";

/**
 * Reports a restore that is incomplete or not yet committed.
 *
 * An incomplete restore is an error, because nodes hold inconsistent data. An uncommitted one is `info`: the
 * previous data uses disk space until the user commits or rolls back.
 */
export function checkUnfinishedRestore({ snapshot: { restore, operation } }: ClusterView): Finding | null {
  if (!restore) return null;
  const { source, isComplete } = restore;
  if (isComplete)
    return createFinding("RESTORE_NOT_COMMITTED", "info", null, {
      message: `the data from before the restore of ${source} is kept`,
      action: "vedette restore --commit deletes it, vedette restore --rollback brings it back",
    });
  const isRunning = operation?.kind === "restore";
  return createFinding("RESTORE_UNFINISHED", "error", null, {
    message: isRunning ? `${source} is being restored` : `the restore of ${source} was cut short`,
    action: isRunning
      ? "wait until it has ended: vedette status --watch"
      : "vedette restore --resume goes on with it, vedette restore --rollback brings the old data back",
  });
}

/**
 * Reports a password rotation that has not been finished, because an old password that is still valid is
 * easily forgotten.
 */
export function checkUnfinishedRotation({ snapshot: { rotation, operation } }: ClusterView): Finding | null {
  if (!rotation || operation?.kind === "rotate") return null;
  const since = rotation.since === null ? "" : ` since ${new Date(rotation.since).toISOString()}`;
  return createFinding("ROTATION_UNFINISHED", "info", null, {
    message: `the old and the new password of ${formatList(rotation.users) || "some users"} are both valid${since}`,
    action: rotation.users.includes("application")
      ? "give your clients the new one, then vedette rotate --commit"
      : "vedette rotate --commit",
  });
}
