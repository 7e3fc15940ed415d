import { s3Url } from "../../topology/s3-url.ts";
import { finding, type Finding } from "../finding.ts";
import { keysGone } from "../key-fall.ts";
import type { View } from "../view.ts";

/** Data that would be lost with all machines. */
export function judgeBackups(view: View): Finding[] {
  return [
    keysFell(view),
    failedBackup(view),
    failedPrune(view),
    archiveBehind(view),
    failedDrill(view),
  ].filter((each) => each !== null);
}

/** Replicas delete what the master does, and the next backups lack it, too: somebody has to see it before they are all there is. */
function keysFell({ topology, snapshot }: View): Finding | null {
  const { keysKept } = snapshot;
  const gone = keysGone(snapshot);
  if (!keysKept || (gone === null && keysKept.fell === null)) return null;
  const { id, place, time, fell } = keysKept;
  const { backupDir, backup } = topology;
  const named = place === (backup.s3 === null ? backupDir : s3Url(backup.s3)) ? id : `${id} --to ${place}`;
  const since = `${id} (${new Date(time).toISOString()})`;
  // There may be as many again, and they need not be the same.
  const severity = gone === null ? "info" : "warning";
  return finding("KEYS_FELL", severity, null, {
    message:
      gone === null
        ? `most keys of ${since} were gone at ${new Date(fell?.time ?? 0).toISOString()}, and there are as many again`
        : `most keys are gone: ${gone.expected} were to be expected after ${since}, and there are ${gone.now}`,
    action: `vedette restore ${named} brings them back; vedette backup release ${named}, if they were deleted on purpose`,
  });
}

/** The backup that the schedule wanted last was not made. One by hand proves nothing of the next one: another's credentials made it. */
function failedBackup({ topology, snapshot: { backup } }: View): Finding | null {
  if (!backup?.failed || topology.backup.schedule === null) return null;
  return finding("BACKUP_FAILED", "warning", null, {
    message: `the backup of ${new Date(backup.at).toISOString()} failed: ${backup.failed}`,
    action: "fix that, then vedette backup --scheduled",
  });
}

/** The backup itself was made: so this is told apart from it. */
function failedPrune({ topology, snapshot: { prune } }: View): Finding | null {
  if (!prune?.failed || topology.backup.schedule === null) return null;
  return finding("PRUNE_FAILED", "warning", null, {
    message: `old backups could not all be deleted at ${new Date(prune.at).toISOString()}: ${prune.failed}`,
    action: "fix that, then vedette backup --scheduled",
  });
}

const LEAST_PATIENCE_MS = 15_000;

/** An archive may miss its time while a node restarts or a large base is written, and nobody need be called for that. */
const PATIENCE = 3;

/** More would be lost now than the topology allows. */
function archiveBehind({ topology, snapshot: { archive, observedAt, operation } }: View): Finding | null {
  const { pointInTime, archiveEveryMs } = topology.backup;
  if (!pointInTime || !archive || operation !== null) return null;
  const patience = Math.max(PATIENCE * archiveEveryMs, LEAST_PATIENCE_MS);
  const behind = observedAt - (archive.until ?? 0);
  if (behind <= patience) return null;
  const until =
    archive.until === null ? "reaches nowhere yet" : `ends at ${new Date(archive.until).toISOString()}`;
  const why = archive.failed === null ? "nobody adds to it" : archive.failed;
  return finding("ARCHIVE_BEHIND", "warning", archive.node, {
    message: `the archive ${until}: ${why}`,
    action: "vedette backup archive tells what keeps it",
  });
}

function failedDrill({ topology, snapshot: { drill } }: View): Finding | null {
  if (!drill?.failed || topology.backup.drill === null) return null;
  return finding("DRILL_FAILED", "warning", null, {
    message: `the drill of a restore at ${new Date(drill.at).toISOString()} failed: ${drill.failed}`,
    action: "vedette drill restore --sandbox shows it step by step",
  });
}
