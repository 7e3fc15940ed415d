import { finding, type Finding } from "../finding.ts";
import { listed, type View } from "../view.ts";

/** Old data that is kept needs room and a decision; a restore that was cut short has left the cluster in pieces. */
export function judgeRestore({ snapshot: { restore, operation } }: View): Finding | null {
  if (!restore) return null;
  const { what, whole } = restore;
  if (whole)
    return finding("RESTORE_NOT_COMMITTED", "info", null, {
      message: `the data from before the restore of ${what} is kept`,
      action: "vedette restore --commit deletes it, vedette restore --rollback brings it back",
    });
  const runs = operation?.kind === "restore";
  return finding("RESTORE_UNFINISHED", "error", null, {
    message: runs ? `${what} is being restored` : `the restore of ${what} was cut short`,
    action: runs
      ? "wait until it has ended: vedette status --watch"
      : "vedette restore --resume goes on with it, vedette restore --rollback brings the old data back",
  });
}

/** An old password that still lets people in is forgotten easily. */
export function judgeRotation({ snapshot: { rotation, operation } }: View): Finding | null {
  if (!rotation || operation?.kind === "rotate") return null;
  const since = rotation.since === null ? "" : ` since ${new Date(rotation.since).toISOString()}`;
  return finding("ROTATION_UNFINISHED", "info", null, {
    message: `the old and the new password of ${listed(rotation.users) || "some users"} are both valid${since}`,
    action: rotation.users.includes("application")
      ? "give your clients the new one, then vedette rotate finish"
      : "vedette rotate finish",
  });
}
