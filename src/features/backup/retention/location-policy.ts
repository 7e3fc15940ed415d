import type { BackupOrigin } from "../../../state/backup-origin.ts";

/**
 * Returns why the retention policy must not delete a backup that has this cluster's ID, but was created on another machine or in
 * another directory. Otherwise null. A copy of a state directory keeps the ID, and cannot be told from one that was moved.
 *
 * @param hasMovedAlong true if the backup is in the project's own directory and in the cluster's history
 */
export function findLocationKeepReason(
  created: BackupOrigin | null,
  own: BackupOrigin | null,
  hasMovedAlong: boolean,
): string | null {
  if (created === null || created.id !== own?.id || hasMovedAlong) return null;
  if (created.host === own.host && created.directory === own.directory) return null;
  return `created in ${created.directory} on ${created.host}, where this cluster may still run`;
}
