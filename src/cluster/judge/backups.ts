import { formatS3Url } from "../../topology/s3-url.ts";
import { createFinding, type Finding } from "../finding.ts";
import { detectMasterKeyCountDrop } from "../key-fall.ts";
import type { ClusterView } from "../view.ts";

/** Data that would be lost with all machines. */
export function checkBackups(view: ClusterView): Finding[] {
  return [
    checkKeyCountDrop(view),
    checkScheduledBackup(view),
    checkBackupPruning(view),
    checkArchiveLag(view),
    checkRestoreDrill(view),
  ].filter((each) => each !== null);
}

/** Replicas delete what the master does, and the next backups lack it, too: somebody has to see it before they are all there is. */
function checkKeyCountDrop({ topology, snapshot }: ClusterView): Finding | null {
  const { keysKept } = snapshot;
  const currentDrop = detectMasterKeyCountDrop(snapshot);
  if (!keysKept || (currentDrop === null && keysKept.fell === null)) return null;
  const { id, place, time, fell } = keysKept;
  const { backupDir, backup } = topology;
  const backupArgs =
    place === (backup.s3 === null ? backupDir : formatS3Url(backup.s3)) ? id : `${id} --to ${place}`;
  const backupLabel = `${id} (${new Date(time).toISOString()})`;
  // There may be as many again, and they need not be the same.
  const severity = currentDrop === null ? "info" : "warning";
  return createFinding("KEYS_FELL", severity, null, {
    message:
      currentDrop === null
        ? `most keys of ${backupLabel} were gone at ${new Date(fell?.time ?? 0).toISOString()}, and there are as many again`
        : `most keys are gone: ${currentDrop.expected} were to be expected after ${backupLabel}, and there are ${currentDrop.actual}`,
    action: `vedette restore ${backupArgs} brings them back; vedette backup release ${backupArgs}, if they were deleted on purpose`,
  });
}

/** The backup that the schedule wanted last was not made. One by hand proves nothing of the next one: another's credentials made it. */
function checkScheduledBackup({ topology, snapshot: { backup } }: ClusterView): Finding | null {
  if (!backup?.failed || topology.backup.schedule === null) return null;
  return createFinding("BACKUP_FAILED", "warning", null, {
    message: `the backup of ${new Date(backup.at).toISOString()} failed: ${backup.failed}`,
    action: "fix that, then vedette backup --scheduled",
  });
}

/** The backup itself was made: so this is told apart from it. */
function checkBackupPruning({ topology, snapshot: { prune } }: ClusterView): Finding | null {
  if (!prune?.failed || topology.backup.schedule === null) return null;
  return createFinding("PRUNE_FAILED", "warning", null, {
    message: `old backups could not all be deleted at ${new Date(prune.at).toISOString()}: ${prune.failed}`,
    action: "fix that, then vedette backup --scheduled",
  });
}

const MIN_ARCHIVE_LAG_LIMIT_MS = 15_000;

/** An archive may miss its time while a node restarts or a large base is written, and nobody need be called for that. */
const MAX_ARCHIVE_LAG_INTERVALS = 3;

/** More would be lost now than the topology allows. */
function checkArchiveLag({
  topology,
  snapshot: { archive, observedAt, operation },
}: ClusterView): Finding | null {
  const { pointInTime, archiveEveryMs } = topology.backup;
  if (!pointInTime || !archive || operation !== null) return null;
  const maxLagMs = Math.max(MAX_ARCHIVE_LAG_INTERVALS * archiveEveryMs, MIN_ARCHIVE_LAG_LIMIT_MS);
  const lagMs = observedAt - (archive.until ?? 0);
  if (lagMs <= maxLagMs) return null;
  const coverageText =
    archive.until === null ? "reaches nowhere yet" : `ends at ${new Date(archive.until).toISOString()}`;
  const reason = archive.failed === null ? "nobody adds to it" : archive.failed;
  return createFinding("ARCHIVE_BEHIND", "warning", archive.node, {
    message: `the archive ${coverageText}: ${reason}`,
    action: "vedette backup archive tells what keeps it",
  });
}

function checkRestoreDrill({ topology, snapshot: { drill } }: ClusterView): Finding | null {
  if (!drill?.failed || topology.backup.drill === null) return null;
  return createFinding("DRILL_FAILED", "warning", null, {
    message: `the drill of a restore at ${new Date(drill.at).toISOString()} failed: ${drill.failed}`,
    action: "vedette drill restore --sandbox shows it step by step",
  });
}
