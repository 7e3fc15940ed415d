import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import { formatUtcTime } from "../../base/units.ts";

/** A node restart or the upload of a new base delays the archive harmlessly. */
const MIN_ARCHIVE_AGE_LIMIT_MS = 5 * 60_000;
const MAX_ARCHIVE_AGE_INTERVALS = 3;
/** The archive offers only complete seconds, so it ends slightly before the archiver's position. */
const POSITION_TOLERANCE_MS = 5_000;
/** The limits of the finding `BACKUP_OLD`. */
const MAX_BACKUP_AGE_INTERVALS = 2;
const MAX_UNSCHEDULED_BACKUP_AGE_MS = 7 * 86_400_000;

/**
 * Describes why an archive that ends at `end` is too old, or returns null. Times are Unix ms.
 *
 * @param archivedUntil how far the archiver says that it has come, or null if that is unknown
 */
export function describeStaleArchive(
  end: number,
  { now, intervalMs, archivedUntil }: { now: number; intervalMs: number; archivedUntil: number | null },
): string | null {
  if (archivedUntil !== null && archivedUntil - end > POSITION_TOLERANCE_MS)
    return `the archive in the store ends at ${formatUtcTime(end)}, although the cluster has archived its writes up to ${formatUtcTime(archivedUntil)}`;
  const limitMs = Math.max(MIN_ARCHIVE_AGE_LIMIT_MS, MAX_ARCHIVE_AGE_INTERVALS * intervalMs);
  return describeAge("the end of the archive", end, limitMs, now);
}

/**
 * Describes why a newest backup from `time` is too old, or returns null. Times are Unix ms.
 *
 * @param intervalMs the longest interval of the backup schedule, or null without one
 */
export function describeStaleBackup(time: number, now: number, intervalMs: number | null): string | null {
  const limitMs = intervalMs === null ? MAX_UNSCHEDULED_BACKUP_AGE_MS : MAX_BACKUP_AGE_INTERVALS * intervalMs;
  return describeAge("the newest backup", time, limitMs, now);
}

function describeAge(subject: string, time: number, limitMs: number, now: number): string | null {
  if (isFutureTimestamp(time, now)) return `${subject} is in the future, at ${formatUtcTime(time)}`;
  if (now - time <= limitMs) return null;
  return `${subject} is stale: it is from ${formatUtcTime(time)}, and the limit is ${Math.round(limitMs / 60_000)} minutes`;
}
