import prettyBytes from "pretty-bytes";
import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  joinAdvice,
  setting,
  vedette,
  type Advice,
} from "../../../base/remedy.ts";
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
        message: `cannot access the backup repository: ${backups.error}`,
        action: vedette`backup list`,
        risk: "there may be no backup to restore",
      }),
    ];
  const { newest, newestVerified, futureDated, expectedIntervalMs } = backups;
  const results: DoctorFinding[] = [];
  const [first] = futureDated;
  if (first !== undefined)
    results.push(
      createDoctorFinding("BACKUP_IN_FUTURE", "warning", null, {
        message: `backup ${first.id} has a creation time in the future (${new Date(first.time).toISOString()})${futureDated.length === 1 ? "" : `, as ${futureDated.length === 2 ? "does" : "do"} ${futureDated.length - 1} more`}`,
        action: advise`correct this host's clock if it is wrong; otherwise find out who created the backup, then run ${vedette`backup delete ${first.id}`}`,
        evidence: { count: futureDated.length },
      }),
    );
  if (newest === null)
    return [
      ...results,
      createDoctorFinding("NO_BACKUP", "info", null, {
        message: `${topology.name} has no backup${expectedIntervalMs === null ? " and no backup schedule" : " yet"}`,
        action:
          expectedIntervalMs === null
            ? advise`run ${vedette`backup`}; to schedule backups, set ${setting("backup.schedule", '"0 2 * * *"')} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`
            : vedette`backup`,
      }),
    ];
  if (!newest.isVerified)
    results.push(
      createDoctorFinding("BACKUP_UNVERIFIED", "warning", null, {
        message: `the newest backup (${formatTimeAgo(newest.time, now)}, ${prettyBytes(newest.bytes)}) has not been verified${newestVerified === null ? ", and there is no other verified backup" : `; the newest verified backup was created ${formatTimeAgo(newestVerified.time, now)}`}`,
        action: advise`run ${vedette`backup verify --all`}, or run ${vedette`backup`} to create a new backup`,
        evidence: { newest: new Date(newest.time).toISOString() },
      }),
    );
  const maxAgeMs =
    expectedIntervalMs === null ? MAX_UNSCHEDULED_AGE_MS : OVERDUE_INTERVALS * expectedIntervalMs;
  const last = newestVerified ?? newest;
  if (now - last.time > maxAgeMs)
    results.push(
      createDoctorFinding("BACKUP_OLD", expectedIntervalMs === null ? "info" : "warning", null, {
        message: `the newest ${newestVerified === null ? "" : "verified "}backup was created ${formatTimeAgo(last.time, now)}${expectedIntervalMs === null ? ", and there is no backup schedule" : `, but backups are scheduled every ${formatCoarseDuration(expectedIntervalMs)}`}`,
        action: advise`run ${vedette`backup`}; run ${vedette`logs supervisor`} to see why no scheduled backup was created`,
        risk: `a restore would lose the writes of the last ${formatCoarseDuration(now - last.time)}`,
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
      message: `the data files of ${node.id} are missing from ${node.node.dataDir}: its data exists only in memory`,
      action:
        node.status.role === "master" ? suggestMasterRebuild(node.id, replicas) : vedette`reinit ${node.id}`,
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

function suggestMasterRebuild(id: string, replicas: readonly string[]): Advice {
  const replicaSteps = joinAdvice(replicas.map((replica) => advise`${vedette`reinit ${replica}`}, then `));
  return advise`${replicaSteps}${vedette`switchover`}, then ${vedette`reinit ${id}`}`;
}
