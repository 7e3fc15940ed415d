import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  isCommandPart,
  setting,
  START_PROCESSES,
  toSuggestedAction,
  vedette,
  type Advice,
} from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { RedisStatus } from "../snapshot.ts";
import { describeMemoryShortage, MEMORY_SHORTAGE_ADVICE } from "../standby/standby-memory.ts";
import {
  getSilenceLimitMs,
  isReportCurrent,
  isSourceArchiving,
  type StandbyProblemKind,
  type StandbyProgress,
  type StandbyStatus,
} from "../standby/standby-status.ts";
import { isParked } from "../standby/standby-summary.ts";
import { checkDataNodes } from "./data-node-checks.ts";

/** What ends each problem. The standby then continues by itself. */
export const STANDBY_PROBLEM_ADVICE: Record<StandbyProblemKind, Advice> = {
  store: "check the network and the credentials for the backup store; the standby then continues by itself",
  source: advise`check that the source sets ${setting("backup.pointInTime", "true")} and uses this store; ${vedette`backup list`} shows the clusters in it`,
  damage: advise`put the file back, or run ${vedette`backup verify --all`} at the source, which then starts a new archive chain`,
  key: advise`supply the private key of the source's backups in ${setting("backup.identityFile")}, then run ${APPLY_CONFIG}`,
  memory: advise`give the standby the source's ${setting("size")} or maxmemory in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  version: advise`give the standby the source's server version and modules, then run ${vedette`down`} and ${vedette`up`}`,
  command: advise`give the standby the source's server version, modules and ${setting("redis.config")}, then run ${vedette`down`} and ${vedette`up`}; if it has them, find out who has changed the archive`,
  nodes: START_PROCESSES,
  data: vedette`up --replace-data`,
  other: advise`run ${vedette`logs supervisor`}`,
};

/** Checks a standby's lag and its data nodes. It has no master, and its Sentinels have nothing to monitor. */
export function checkStandby(view: SnapshotWithTopology, standby: StandbyStatus): Finding[] {
  const { snapshot } = view;
  const phase = checkPhase(standby, snapshot.observedAt);
  return [
    ...(phase === null ? checkProgress(standby, snapshot.observedAt) : [phase]),
    checkCredentials(standby, snapshot.observedAt),
    phase === null ? checkMemoryShortage(snapshot.nodes, standby.progress) : null,
    ...checkDataNodes(view).map((finding) => adaptAdvice(finding, standby.progress)),
    ...checkLinks(snapshot.nodes, standby.progress),
  ].filter((finding) => finding !== null);
}

/** The commands that the findings about a data node suggest, and that a standby refuses. */
const REFUSED_COMMANDS: readonly unknown[] = ["start", "restart", "reinit", "switchover"];

/** `doctor` finds a resync loop in a master's log, which a standby does not have. */
const RESYNC_ADVICE = advise`wait; if the resync keeps starting over, raise ${setting("redis.config.client-output-buffer-limit")} for replicas in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`;

function adaptAdvice(finding: Finding, progress: StandbyProgress | null): Finding {
  if (finding.code === "REPLICA_SYNCING" && finding.node !== progress?.fedNode)
    return { ...finding, ...toSuggestedAction(RESYNC_ADVICE) };
  if (!finding.remedy.some((part) => isCommandPart(part) && REFUSED_COMMANDS.includes(part.args[0])))
    return finding;
  const advice = advise`run ${vedette`logs ${finding.node ?? "NODE"}`} and fix the cause, then ${START_PROCESSES}; if the problem remains, run ${vedette`down`} and ${vedette`up`}`;
  return { ...finding, ...toSuggestedAction(advice) };
}

/** The links of an idle standby time out, and are back within a few seconds. */
const MAX_LINK_DOWN_SECONDS = 10;

/** Reports the nodes that cannot replicate from the fed node. That node accepts replicas only while its own link is up. */
function checkLinks(nodes: readonly RedisStatus[], progress: StandbyProgress | null): Finding[] {
  const fed = nodes.find(({ node, link }) => node === progress?.fedNode && link === "up");
  if (fed === undefined) return [];
  return nodes
    .filter(
      (node) =>
        node.link === "down" && !isParked(node) && (node.lagSeconds ?? Infinity) > MAX_LINK_DOWN_SECONDS,
    )
    .map(({ node }) =>
      createFinding("REPLICA_LINK_DOWN", "warning", node, {
        message: `${node} is disconnected from ${fed.node}, which receives the source's writes`,
        action: vedette`logs ${node}`,
      }),
    );
}

function checkPhase({ phase, source, progress }: StandbyStatus, now: number): Finding | null {
  if (phase === "following") return null;
  if (phase === "detaching" || phase === "starting")
    return createFinding("PROMOTION_UNFINISHED", "error", null, {
      message: "the promotion of the standby is in progress or was interrupted",
      action: advise`${vedette`promote`}, unless it is still running`,
    });
  // On Kubernetes, the supervisor reports what it waits for.
  const problem = progress !== null && isReportCurrent(progress, now) ? progress.problem : null;
  return createFinding("STANDBY_STOPPED", "error", null, {
    message: `the cluster does not follow ${problem === null ? `${source} yet` : `its source yet: ${problem.message}`}`,
    action: problem === null ? APPLY_CONFIG : STANDBY_PROBLEM_ADVICE[problem.kind],
  });
}

function checkProgress(standby: StandbyStatus, now: number): (Finding | null)[] {
  const { progress, source } = standby;
  if (progress === null || !isReportCurrent(progress, now))
    return [
      createFinding("STANDBY_STOPPED", "error", null, {
        message: `no supervisor is feeding the standby; ${describeCompleteness(progress)}`,
        action: advise`${START_PROCESSES}; if the problem remains, run ${vedette`logs supervisor`}`,
      }),
    ];
  const { problem, archive } = progress;
  const silence =
    archive !== null && isSourceArchiving(standby, now) === false
      ? createFinding("SOURCE_NOT_ARCHIVING", "warning", null, {
          message: `${source} ${archive.isFinal ? "was shut down" : "has stopped archiving"}; its archive ends at ${formatUtcTime(archive.until)}`,
          action: advise`check the source; to serve from this site instead, run ${vedette`promote`}`,
        })
      : null;
  if (problem === null) return [checkLag(progress), silence];
  const stopped = createFinding("STANDBY_STOPPED", "error", null, {
    message: `the standby has stopped: ${problem.message}; ${describeCompleteness(progress)}`,
    action: STANDBY_PROBLEM_ADVICE[problem.kind],
  });
  return [stopped, silence];
}

/** Compares two times of the source's clock, so a difference between the sites' clocks has no effect. */
function checkLag(progress: StandbyProgress): Finding | null {
  const { archive, completeUntil, positions, isReloading } = progress;
  const isKnown = archive !== null && completeUntil !== null && Object.keys(positions).length > 0;
  if (isKnown && archive.until - completeUntil <= getSilenceLimitMs(archive)) return null;
  return createFinding("STANDBY_BEHIND", "warning", null, {
    message: `the standby is ${isReloading ? "loading the source's data" : "behind the archive"}; ${describeCompleteness(progress)}`,
    action: advise`wait until it has caught up; if ${vedette`status`} shows no progress, check the bandwidth to the backup store`,
  });
}

/** Reports early what `promote` would refuse. A source that is too large has stopped the standby already. */
function checkMemoryShortage(
  nodes: readonly RedisStatus[],
  progress: StandbyProgress | null,
): Finding | null {
  const fed = nodes.find(({ node, state }) => node === progress?.fedNode && state === "up");
  if (fed === undefined || progress === null || progress.problem?.kind === "memory") return null;
  const message = describeMemoryShortage(fed, progress.archive);
  return message === null
    ? null
    : createFinding("STANDBY_TOO_SMALL", "warning", fed.node, { message, action: MEMORY_SHORTAGE_ADVICE });
}

/** A standby that has never had its source's credentials may have its own on purpose. */
function checkCredentials(standby: StandbyStatus, now: number): Finding | null {
  const { progress, source } = standby;
  const message = describeDifferingCredentials(source, progress);
  const { wereSame = false, error = null } = progress?.credentials ?? {};
  const severity = wereSame ? "warning" : "info";
  // A new standby would need that file too.
  if (error !== null)
    return createFinding("STANDBY_CREDENTIALS_DIFFER", severity, null, {
      message: `it is unknown whether the standby has the credentials of ${source}: ${error}`,
      action: advise`check that the standby can read and decrypt the file credentials-ID.json in the store; ${vedette`backup`} at the source saves it again`,
    });
  if (message === null) return null;
  const action = getCredentialsAdvice(standby, now);
  return createFinding("STANDBY_CREDENTIALS_DIFFER", severity, null, { message, action });
}

/** Never advises `clean`: a site that has returned can hold writes that no safety copy lists yet. */
function getCredentialsAdvice(standby: StandbyStatus, now: number): Advice {
  return isSourceArchiving(standby, now) === true
    ? advise`update the users and passwords that you supply, and run ${vedette`down`} and ${vedette`up`}; for generated credentials, create the standby again as docs/runbooks/standby-behind.md describes`
    : advise`after a promotion, give the clients the credentials from ${vedette`connect-info`}`;
}

/** Says why the source's clients could not connect after a promotion. Returns null if no reason is known. */
export function describeDifferingCredentials(
  source: string,
  progress: StandbyProgress | null,
): string | null {
  const differing = progress?.credentials?.differing ?? [];
  return differing.length === 0 ? null : `the standby differs from ${source} in ${formatList(differing)}`;
}

/** Returns a clause that says up to which time a standby has its source's writes. */
export function describeCompleteness(progress: StandbyProgress | null): string {
  return progress?.completeUntil == null
    ? "it has no data of the source yet"
    : `it is complete up to ${formatUtcTime(progress.completeUntil)}`;
}

/** Lists the reasons why the remaining data nodes of a standby cannot stand in for the others. */
export function listMissingCopies(
  { phase, progress }: StandbyStatus,
  kept: readonly RedisStatus[],
  now: number,
): string[] {
  if (phase !== "following" || progress?.archive == null || !isReportCurrent(progress, now))
    return ["the standby is not following its source, so it is unknown which nodes have its data"];
  if (kept.length === 0) return ["no other data node would remain"];
  const oldest = (progress.completeUntil ?? 0) - getSilenceLimitMs(progress.archive);
  return kept
    .filter(
      ({ node, state }) => state !== "up" || (progress.positions[node]?.completeUntil ?? -Infinity) < oldest,
    )
    .map(({ node }) => `${node} has no current copy of the standby's data`);
}
