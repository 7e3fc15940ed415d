import { advise, vedette } from "../../base/remedy.ts";
import { formatS3Url } from "../../config/s3-url.ts";
import { createFinding, type Finding } from "../finding.ts";
import { detectMasterKeyCountDrop } from "../key-count-drop.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { getBackupDir } from "../../config/topology.ts";

/**
 * Reports key-count drops, failed scheduled backups, pruning and restore drills, and an AOF archive that has
 * fallen behind or has gaps.
 */
export function checkBackups(view: SnapshotWithTopology): Finding[] {
  return [
    checkKeyCountDrop(view),
    checkScheduledBackup(view),
    checkBackupPruning(view),
    checkArchiveLag(view),
    checkArchiveGaps(view),
    checkRestoreDrill(view),
  ].filter((each) => each !== null);
}

/**
 * Reports a large drop in the key count. Deletions reach the replicas and all later backups, so an operator
 * must notice while an earlier backup still exists.
 */
function checkKeyCountDrop({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const { keyBaseline } = snapshot;
  const currentDrop = detectMasterKeyCountDrop(snapshot);
  if (!keyBaseline || (currentDrop === null && keyBaseline.drop === null)) return null;
  const { id, location, time, drop } = keyBaseline;
  const { backup } = topology;
  const isDefaultStore = location === (backup.s3 === null ? getBackupDir(topology) : formatS3Url(backup.s3));
  const ids = id === null ? [] : [id];
  const store = isDefaultStore || location === null ? [] : ["--store", location];
  const backupLabel = `${id} (${new Date(time).toISOString()})`;
  // Still report a drop after the count has recovered, because the new keys may not be the lost ones.
  const severity = currentDrop === null ? "info" : "warning";
  return createFinding("KEY_COUNT_DROP", severity, null, {
    message:
      currentDrop === null
        ? `most keys in backup ${backupLabel} were missing at ${new Date(drop?.time ?? 0).toISOString()}; the key count has since recovered`
        : `most keys are missing: expected ${currentDrop.expected} based on backup ${backupLabel}, found ${currentDrop.actual}`,
    action: advise`run ${vedette`restore ${ids} ${store}`} to recover the keys, or ${vedette`backup release ${ids} ${store}`} if they were deleted on purpose`,
  });
}

/**
 * Reports that the last scheduled backup failed. A successful manual backup does not clear this, because it
 * may use different credentials.
 */
function checkScheduledBackup({ topology, snapshot: { backup } }: SnapshotWithTopology): Finding | null {
  if (!backup?.error || topology.backup.schedule === null) return null;
  return createFinding("BACKUP_FAILED", "warning", null, {
    message: `the scheduled backup at ${new Date(backup.at).toISOString()} failed: ${backup.error}`,
    action: advise`fix the cause, then run ${vedette`backup --scheduled`}`,
  });
}

/**
 * Reports that pruning old backups failed. This is a separate finding because the backup itself succeeded.
 */
function checkBackupPruning({ topology, snapshot: { prune } }: SnapshotWithTopology): Finding | null {
  if (!prune?.error || topology.backup.schedule === null) return null;
  return createFinding("PRUNE_FAILED", "warning", null, {
    message: `pruning old backups failed at ${new Date(prune.at).toISOString()}: ${prune.error}`,
    action: advise`fix the cause, then run ${vedette`backup --scheduled`}`,
  });
}

const MIN_ARCHIVE_LAG_LIMIT_MS = 15_000;

/**
 * How many intervals the archive may fall behind before it is reported. A node restart or a large base file
 * can delay it harmlessly.
 */
const MAX_ARCHIVE_LAG_INTERVALS = 3;

/**
 * Reports an AOF archive that is so far behind that a point-in-time recovery would lose more than the
 * configuration allows.
 */
function checkArchiveLag({
  topology,
  snapshot: { archive, observedAt, operation },
}: SnapshotWithTopology): Finding | null {
  const { pointInTime, archiveIntervalMs } = topology.backup;
  if (!pointInTime || !archive || operation !== null) return null;
  const maxLagMs = Math.max(MAX_ARCHIVE_LAG_INTERVALS * archiveIntervalMs, MIN_ARCHIVE_LAG_LIMIT_MS);
  const lagMs = observedAt - (archive.restorableUntil ?? 0);
  if (lagMs <= maxLagMs) return null;
  const coverageText =
    archive.restorableUntil === null
      ? "has no recovery point yet"
      : `covers writes only up to ${new Date(archive.restorableUntil).toISOString()}`;
  const reason = archive.error === null ? "no process is updating it" : archive.error;
  return createFinding("ARCHIVE_BEHIND", "warning", archive.node, {
    message: `the AOF archive ${coverageText}: ${reason}`,
    action: advise`run ${vedette`backup archive`} to see why archiving has stalled`,
  });
}

/**
 * Reports the time ranges within the retention period that cannot be restored. A restart of the archived node
 * loses up to one interval and the time to start a new chain, so only a longer gap is a warning.
 */
function checkArchiveGaps({
  topology,
  snapshot: { archive, observedAt },
}: SnapshotWithTopology): Finding | null {
  const { pointInTime, archiveIntervalMs, archiveRetentionMs } = topology.backup;
  const gaps = (archive?.gaps ?? []).filter(({ until }) => until > observedAt - archiveRetentionMs);
  const [longest] = gaps.toSorted((a, b) => b.until - b.from - (a.until - a.from));
  if (!pointInTime || longest === undefined) return null;
  const isLong = longest.until - longest.from > archiveIntervalMs + MIN_ARCHIVE_LAG_LIMIT_MS;
  const range = `from ${new Date(longest.from).toISOString()} to ${new Date(longest.until).toISOString()}`;
  return createFinding("ARCHIVE_GAP", isLong ? "warning" : "info", null, {
    message:
      gaps.length === 1
        ? `the AOF archive has a gap ${range}`
        : `the AOF archive has ${gaps.length} gaps; the longest is ${range}`,
    action: advise`run ${vedette`backup list`} to see the time ranges that can be restored`,
  });
}

function checkRestoreDrill({ topology, snapshot: { drill } }: SnapshotWithTopology): Finding | null {
  if (!drill?.error || topology.backup.drill === null) return null;
  return createFinding("DRILL_FAILED", "warning", null, {
    message: `the restore drill at ${new Date(drill.at).toISOString()} failed: ${drill.error}`,
    action: advise`run ${vedette`drill restore --sandbox`} to repeat the drill and see each step`,
  });
}
