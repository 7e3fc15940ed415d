import prettyBytes from "pretty-bytes";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import { formatTimeAgo, formatCoarseDuration } from "./relative-time.ts";

/** A scheduled backup is overdue after this many schedule intervals. */
const OVERDUE_INTERVALS = 2;
/** The maximum age of the newest verified backup when there is no schedule (ms). */
const MAX_UNSCHEDULED_AGE_MS = 7 * 86_400_000;

/**
 * Checks that a recent, verified backup exists. A cluster without any backup, or with an old one and no
 * schedule, gets only an `info` finding.
 */
export function diagnoseBackups({ topology, diagnostics: { backups }, now }: DoctorContext): DoctorFinding[] {
  if ("error" in backups)
    return [
      createDoctorFinding("NO_BACKUP", "warning", null, {
        message: `the place of the backups cannot be asked: ${backups.error}`,
        action: "vedette backup list",
        risk: "nobody knows whether there is anything to restore",
      }),
    ];
  const { newest, newestVerified, futureDated, expectedIntervalMs } = backups;
  const results: DoctorFinding[] = [];
  const [first] = futureDated;
  if (first !== undefined)
    results.push(
      createDoctorFinding("BACKUP_IN_FUTURE", "warning", null, {
        message: `${first.id} says that it was made at ${new Date(first.time).toISOString()}, which is later than now${futureDated.length === 1 ? "" : `, and so do ${futureDated.length - 1} more`}`,
        action: `set this machine's clock, if that is wrong; else vedette backup delete ${first.id}, once you know who made it`,
        risk: "a clock was wrong when it was made, or somebody else wants it to be the newest; until it is deleted it is never the latest, and no other goes for it",
        evidence: { count: futureDated.length },
      }),
    );
  if (newest === null)
    return [
      ...results,
      createDoctorFinding("NO_BACKUP", "info", null, {
        message: `${topology.name} has no backup${expectedIntervalMs === null ? " and no schedule for one" : " yet"}`,
        action:
          expectedIntervalMs === null
            ? 'vedette backup; set backup.schedule: "0 2 * * *" in vedette.yaml, then vedette up'
            : "vedette backup",
        risk: "data deleted by mistake is gone: replicas delete it, too",
      }),
    ];
  if (!newest.isVerified)
    results.push(
      createDoctorFinding("BACKUP_UNVERIFIED", "warning", null, {
        message: `the newest backup (${formatTimeAgo(newest.time, now)}, ${prettyBytes(newest.bytes)}) has not been proven good${newestVerified === null ? ", and there is no other" : `; the newest good one is from ${formatTimeAgo(newestVerified.time, now)}`}`,
        action: "vedette backup verify --all, or vedette backup for a new one",
        risk: "a backup that was never loaded may not load when it is needed",
        evidence: { newest: new Date(newest.time).toISOString() },
      }),
    );
  const maxAgeMs =
    expectedIntervalMs === null ? MAX_UNSCHEDULED_AGE_MS : OVERDUE_INTERVALS * expectedIntervalMs;
  const last = newestVerified ?? newest;
  if (now - last.time > maxAgeMs)
    results.push(
      createDoctorFinding("BACKUP_OLD", expectedIntervalMs === null ? "info" : "warning", null, {
        message: `the newest good backup is from ${formatTimeAgo(last.time, now)}${expectedIntervalMs === null ? ", and there is no schedule" : `, and one is due every ${formatCoarseDuration(expectedIntervalMs)}`}`,
        action: "vedette backup; vedette logs supervisor tells why the schedule made none",
        risk: `a restore loses what was written in the last ${formatCoarseDuration(now - last.time)}`,
        evidence: { ageSeconds: Math.round((now - last.time) / 1000) },
      }),
    );
  return results;
}

/**
 * Reports nodes whose data files were deleted while they run. Redis keeps writing to an unlinked file, so the
 * data would be missing at the next start.
 */
export function diagnoseMissingDataFiles({ nodes, snapshot }: DoctorContext): DoctorFinding[] {
  if (snapshot.operation !== null) return [];
  const affected = nodes.filter(isAofMissing);
  const replicas = affected.filter(({ status }) => status.role === "replica").map(({ id }) => id);
  return affected.map((node) =>
    createDoctorFinding("NODE_FILES_DELETED", "error", node.id, {
      message: `the files of ${node.id} are gone from ${node.node.dataDir}: what it holds is in memory alone`,
      action:
        node.status.role === "master" ? suggestMasterRebuild(node.id, replicas) : `vedette reinit ${node.id}`,
      risk: "at its next start it is empty; if all nodes are so, everything is gone",
    }),
  );
}

/**
 * Returns true if the node's AOF is missing. Ignores replicas that are not in sync, because a full resync
 * recreates the file.
 */
function isAofMissing({ node, status, diagnostics }: DoctorNodeContext): boolean {
  const usesAof = node.appendOnly && status.persistence?.aofEnabled === true;
  return usesAof && diagnostics.hasDataFiles === false && (status.role === "master" || status.link === "up");
}

function suggestMasterRebuild(id: string, replicas: readonly string[]): string {
  const replicaSteps = replicas.map((replica) => `vedette reinit ${replica}, then `).join("");
  return `${replicaSteps}vedette switchover, then vedette reinit ${id}`;
}
