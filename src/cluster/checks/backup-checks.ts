import type { BackupSettings } from "../../config/settings/backup-settings.ts";
import { getBackupStoreLocation, type Topology } from "../../config/topology.ts";
import { shouldSaveCredentials } from "../recovery/backup-location.ts";
import type { Snapshot } from "../snapshot.ts";
import { advise, APPLY_CONFIG, setting, vedette } from "../../base/remedy.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { hasElapsed } from "../../base/time-window.ts";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import { checkRestoreTest } from "./restore-test-checks.ts";

/** Reports failed scheduled backups, pruning and restore tests, a missing backup, and an AOF archive that has fallen behind. */
export function checkBackups(view: SnapshotWithTopology): Finding[] {
  return [
    checkScheduledBackup(view),
    checkNewestBackup(view),
    checkBackupPruning(view),
    checkSavedCredentials(view),
    checkArchiveSpace(view) ?? checkArchiveLag(view),
    checkRestoreTest(view),
  ].filter((each) => each !== null);
}

/** A job that the file has not asked for must not fail a health check. `VedetteBackupFailed` fires with either severity. */
function getScheduleSeverity({ usesDefault }: Topology): Finding["severity"] {
  return usesDefault.backupSchedule ? "info" : "warning";
}

/**
 * Reports that the last scheduled backup failed. A successful manual backup does not clear this, because it
 * may use different credentials.
 */
function checkScheduledBackup({ topology, snapshot: { backup } }: SnapshotWithTopology): Finding | null {
  if (!backup?.error || topology.backup.schedule === null) return null;
  return createFinding("BACKUP_FAILED", getScheduleSeverity(topology), null, {
    message: `the scheduled backup at ${new Date(backup.at).toISOString()} failed: ${backup.error}`,
    action: advise`fix the cause, then run ${vedette`backup --scheduled`}`,
  });
}

function checkNewestBackup({
  topology,
  snapshot: { backupInventory },
}: SnapshotWithTopology): Finding | null {
  if (backupInventory?.missingNewest == null || backupInventory.location !== getBackupStoreLocation(topology))
    return null;
  return createFinding("BACKUP_MISSING", "warning", null, {
    message: `the newest backup, ${backupInventory.missingNewest}, is no longer in ${backupInventory.location}, and this cluster has not deleted it`,
    action: advise`if the store's disk is not mounted, mount it; otherwise, run ${vedette`backup --force`}, and find out what deletes files there`,
  });
}

/**
 * Reports that pruning old backups failed. This is a separate finding because the backup itself succeeded.
 */
function checkBackupPruning({ topology, snapshot: { prune } }: SnapshotWithTopology): Finding | null {
  if (!prune?.error || topology.backup.schedule === null) return null;
  return createFinding("PRUNE_FAILED", getScheduleSeverity(topology), null, {
    message: `pruning old backups failed at ${new Date(prune.at).toISOString()}: ${prune.error}`,
    action: advise`fix the cause, then run ${vedette`backup --scheduled`}`,
  });
}

function checkSavedCredentials({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const { credentialsFailure: failure } = snapshot;
  if (!shouldSaveCredentials(topology) || failure?.location !== getBackupStoreLocation(topology)) return null;
  return createFinding("CREDENTIALS_NOT_SAVED", "warning", null, {
    message: `the current passwords and CA could not be saved in the backup store: ${failure.error}`,
    action: advise`fix the cause; the supervisor retries every 30 s, and ${vedette`backup`} saves them too`,
  });
}

const MIN_ARCHIVE_LAG_LIMIT_MS = 15_000;

/** How long a run that has not failed may take, in ms. The daily one uploads a base file. */
const MAX_ARCHIVE_RUN_MS = 180_000;

/**
 * How many intervals the archive may fall behind before it is reported. A node restart or a large base file
 * can delay it harmlessly.
 */
const MAX_ARCHIVE_LAG_INTERVALS = 3;

/** Returns true if the last archive run has failed, or the next one is overdue. */
export function isArchiveLate(
  { archiveIntervalMs }: Pick<BackupSettings, "archiveIntervalMs">,
  { archive, observedAt }: Pick<Snapshot, "archive" | "observedAt">,
): boolean {
  if (!archive) return false;
  return (
    archive.error !== null ||
    observedAt - (archive.restorableUntil ?? 0) > archiveIntervalMs + MIN_ARCHIVE_LAG_LIMIT_MS
  );
}

/** Reports that the nodes cannot hold their AOF files until the archive has them. */
function checkArchiveSpace({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const { archive, archiveLowSpaceNodes: nodes } = snapshot;
  if (!topology.backup.pointInTime || !archive) return null;
  if (nodes?.length && isArchiveLate(topology.backup, snapshot))
    return createFinding("ARCHIVE_BEHIND", "warning", archive.node, {
      message: `the AOF archive is late, and will have a gap once the disk space for unarchived writes runs out; more than half of it is used on ${nodes.join(", ")}: ${describeArchiveDelay(snapshot)}`,
      action: advise`run ${vedette`backup archive`} to see why archiving has stalled; more free disk space on the nodes gains time`,
    });
  if (archive.isLosingFiles !== true || archive.error !== null) return null;
  return createFinding("ARCHIVE_BEHIND", "warning", archive.node, {
    message:
      "the AOF archive does not keep up: its last run left a gap, because the nodes could not hold their AOF files until then",
    action: advise`free up disk space on the nodes, or lower ${setting("backup.archiveInterval")} and run ${APPLY_CONFIG}`,
  });
}

function describeArchiveDelay({ archive, supervisor }: Snapshot): string {
  if (archive?.error) return archive.error;
  return supervisor.running
    ? "the current run has not finished, so the store may be too slow"
    : "no process is updating it";
}

/**
 * Reports an AOF archive that is so far behind that a point-in-time recovery would lose more than the
 * configuration allows.
 */
function checkArchiveLag({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const { archive, observedAt, operation, supervisor } = snapshot;
  const { pointInTime, archiveIntervalMs } = topology.backup;
  if (!pointInTime || !archive || operation !== null) return null;
  const maxLagMs = Math.max(MAX_ARCHIVE_LAG_INTERVALS * archiveIntervalMs, MIN_ARCHIVE_LAG_LIMIT_MS);
  const lagMs = observedAt - (archive.restorableUntil ?? 0);
  if (archive.restorableUntil !== null && isFutureTimestamp(archive.restorableUntil, observedAt))
    return createFinding("ARCHIVE_BEHIND", "warning", archive.node, {
      message: `the AOF archive ends in the future, at ${new Date(archive.restorableUntil).toISOString()}: ${archive.error ?? "a clock is or was wrong"}`,
      action: advise`synchronize the clocks of all hosts, then run ${vedette`backup archive`}`,
    });
  // The archive of a cluster that was stopped needs a moment to catch up.
  const isCatchingUp =
    archive.restorableUntil !== null &&
    archive.isStoreFailing !== true &&
    supervisor.running &&
    !hasElapsed(supervisor.startedAt ?? 0, maxLagMs + 1, observedAt);
  const isRunning = supervisor.running && archive.error === null && lagMs <= MAX_ARCHIVE_RUN_MS;
  if (lagMs <= maxLagMs || isCatchingUp || isRunning) return null;
  const coverageText =
    archive.restorableUntil === null
      ? "has no recovery point yet"
      : `covers writes only up to ${new Date(archive.restorableUntil).toISOString()}`;
  return createFinding("ARCHIVE_BEHIND", "warning", archive.node, {
    message: `the AOF archive ${coverageText}: ${describeArchiveDelay(snapshot)}`,
    action: advise`run ${vedette`backup archive`} to see why archiving has stalled`,
  });
}
