import { detectKeyCountDrop, type KeyCountDrop } from "../../cluster/recovery/key-count-drop.ts";
import type { KeyCountBaseline } from "../../cluster/status/maintenance-status.ts";
import {
  countVolatileKeys,
  hasFailedVerification,
  hasPassedVerification,
  type BackupManifest,
  type SampledKey,
} from "./backup-manifest.ts";
import type { BackupOwnerIdentity } from "./backup-ownership.ts";

/** Returns the key counts of a backup in `location` as the baseline for detecting a drop. */
export function toKeyBaseline({ id, time, expected }: BackupManifest, location: string): KeyCountBaseline {
  const { keys, samples } = expected;
  const expiryTimes = samples.flatMap((sample) => findExpiryTime(sample) ?? []);
  return {
    id,
    location,
    time: Date.parse(time),
    keys,
    expires: countVolatileKeys(expected),
    sampledExpiryTimes: expiryTimes,
    drop: null,
  };
}

/**
 * Returns when a key expires (Unix time in ms), or null if it has neither a key TTL nor field TTLs.
 *
 * A hash that also has a field without a TTL counts as volatile in `INFO` but never expires, so it gets
 * `Number.MAX_SAFE_INTEGER`.
 */
function findExpiryTime({ expiresAt, fieldTtls }: SampledKey): number | null {
  if (expiresAt <= 0 && fieldTtls === undefined) return null;
  const times = [expiresAt, fieldTtls?.lastExpiresAt ?? -1].filter((time) => time > 0);
  return Math.min(...times, Number.MAX_SAFE_INTEGER);
}

/**
 * Returns the key-count drop from an earlier backup to a later one, or null if the count is similar or
 * higher.
 */
export function findKeyDropBetween(
  before: BackupManifest,
  after: BackupManifest,
  cacheDatabases: readonly number[] = [],
): KeyCountDrop | null {
  return detectKeyCountDrop(
    toKeyBaseline(before, ""),
    after.expected.keys,
    Date.parse(after.time),
    cacheDatabases,
  );
}

/**
 * Returns true if the backup is pinned: the key count dropped sharply after it, and nobody has acknowledged
 * that incident.
 */
export function isPinnedByKeyDrop({ fall, released }: BackupManifest): boolean {
  return fall !== null && !released;
}

/**
 * Returns the most recent verified, pinned backup before `newest` if it holds keys that `newest` lacks.
 * Returns null if there was no drop or the backup was released.
 */
export function findBackupBeforeKeyDrop(
  newest: BackupManifest,
  backups: readonly BackupManifest[],
): BackupManifest | null {
  const before = backups.find(
    (backup) => backup.time < newest.time && hasPassedVerification(backup) && isPinnedByKeyDrop(backup),
  );
  return before !== undefined && findKeyDropBetween(before, newest) !== null ? before : null;
}

/**
 * Returns the backup from which to restore keys that were deleted after `last`: the newest verified one up to it, or else an
 * unverified one. A backup that is missing from the cluster's history may be forged, so it comes after the others.
 *
 * @param backups newest first
 */
export function selectRecoveryBackup(
  last: BackupManifest,
  backups: readonly BackupManifest[],
  { isInHistory }: Pick<BackupOwnerIdentity, "isInHistory">,
): BackupManifest | undefined {
  if (hasPassedVerification(last)) return last;
  const usable = backups.filter((each) => each.time <= last.time && !hasFailedVerification(each));
  const verified = usable.filter(hasPassedVerification);
  return verified.find(isInHistory) ?? verified[0] ?? usable[0];
}
