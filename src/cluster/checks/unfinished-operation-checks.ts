import { advise, vedette } from "../../base/remedy.ts";
import { createFinding, type Finding } from "../finding.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import type { DamagedRecord } from "../status/maintenance-status.ts";

/** The commands that these checks advise would refuse a damaged record, which has a finding of its own. */
const isDamaged = (name: string, damaged: readonly DamagedRecord[] = []): boolean =>
  damaged.some((each) => each.name === name);

/**
 * Reports a restore that is incomplete or not yet committed.
 *
 * An incomplete restore is an error, because nodes hold inconsistent data. An uncommitted one is `info`: the
 * previous data uses disk space until the user commits or rolls back.
 */
export function checkUnfinishedRestore({
  snapshot: { restore, operation, damagedRecords },
}: SnapshotWithTopology): Finding | null {
  if (!restore || isDamaged("restore", damagedRecords)) return null;
  const { source, isComplete, isRollingBack, isDeleting } = restore;
  if (isComplete)
    return createFinding("RESTORE_NOT_COMMITTED", "info", null, {
      message: `the data from before the restore of ${source} is still kept on disk`,
      action: isDeleting
        ? advise`run ${vedette`restore --commit`} to delete the rest; the cluster keeps its current data`
        : advise`run ${vedette`restore --commit`} to keep the restored data, or ${vedette`restore --rollback`} to return to the old data`,
    });
  const isRunning = operation?.kind === "restore";
  return createFinding("RESTORE_UNFINISHED", "error", null, {
    message: isRunning ? `${source} is being restored` : `the restore of ${source} was interrupted`,
    action: isRunning
      ? advise`wait for the restore to finish; run ${vedette`status --watch`} to follow the progress`
      : isRollingBack
        ? advise`run ${vedette`restore --rollback`} to finish the rollback`
        : advise`run ${vedette`restore --resume`} to continue, or ${vedette`restore --rollback`} to return to the old data`,
  });
}

/**
 * Reports a password rotation that has not been finished, because an old password that is still valid is
 * easily forgotten.
 */
export function checkUnfinishedPasswordRotation({
  snapshot: { rotation, operation, damagedRecords },
}: SnapshotWithTopology): Finding | null {
  if (!rotation || operation?.kind === "rotate" || isDamaged("rotation", damagedRecords)) return null;
  const users = formatList(rotation.users) || "some users";
  if (!rotation.isApplied)
    return createFinding("ROTATION_UNFINISHED", "warning", null, {
      message: `the password rotation of ${users} was interrupted, so the new passwords may not work yet`,
      action: advise`run ${vedette`rotate --commit`} to resume it`,
    });
  const since =
    rotation.since === null ? "" : ` (rotation started at ${new Date(rotation.since).toISOString()})`;
  return createFinding("ROTATION_UNFINISHED", "info", null, {
    message: `the old and new passwords of ${users} are both valid${since}`,
    action: rotation.users.includes("application")
      ? advise`update your clients to the new password, then run ${vedette`rotate --commit`}`
      : vedette`rotate --commit`,
  });
}
