import { advise, CONFIG_FILE, START_PROCESSES, toSuggestedAction, vedette } from "../base/remedy.ts";
import type { Topology } from "../config/topology.ts";
import { createFinding, compareBySeriousness, type Finding } from "./finding.ts";
import {
  checkAllUnreachable,
  checkAnonymousAccess,
  checkClusterWideAuthFailure,
  checkPasswordSecret,
  checkUserSecrets,
} from "./checks/access-checks.ts";
import { checkMasterActivity } from "./checks/activity-checks.ts";
import { checkDeploymentBestPractices, checkSupervisorsRunning } from "./checks/deployment-checks.ts";
import { checkApplicationOverload, checkClientCounts } from "./checks/application-load-checks.ts";
import { checkBackups } from "./checks/backup-checks.ts";
import {
  checkCertificateExpiry,
  checkCertificateRenewal,
  checkAllCertificatesExpired,
  checkRootCa,
} from "./checks/certificate-checks.ts";
import { checkSentinelClocks, checkSentinelTiming, checkSentinels } from "./checks/sentinel-checks.ts";
import { checkAuxServices, checkAlertDelivery } from "./checks/aux-service-checks.ts";
import { checkRecentCrashLoops } from "./checks/availability-checks.ts";
import {
  checkAddressMismatch,
  checkForeignListeners,
  checkForeignSentinels,
  checkUnappliedChanges,
  checkForeignReplicas,
} from "./checks/foreign-server-checks.ts";
import {
  checkHostIsolated,
  checkOutdatedHosts,
  checkUnreachableHosts,
  isCausedByUnreachableHost,
} from "./checks/host-checks.ts";
import { checkMaster, isCausedByAdoptedMaster } from "./checks/master-checks.ts";
import { checkDataNodes } from "./checks/data-node-checks.ts";
import {
  checkUnfinishedRestore,
  checkUnfinishedPasswordRotation,
} from "./checks/unfinished-operation-checks.ts";
import { checkNodeScripts } from "./checks/node-script-checks.ts";
import { checkServiceAddresses } from "./checks/service-address-checks.ts";
import { checkStandby } from "./checks/standby-checks.ts";
import { replaceStarvedFindings } from "./checks/starvation-checks.ts";
import { canBeRunning } from "./status/host-status.ts";
import { adaptActions } from "./advice/adapt-remedy.ts";
import type { Snapshot } from "./snapshot.ts";
import { formatList, createSnapshotWithTopology, type SnapshotWithTopology } from "./cluster-view.ts";
import { getExpectations } from "./expectations.ts";
import type { FindingCode } from "./finding-codes/finding-table.ts";
import type { Severity } from "./finding-codes/finding-definition.ts";
import { checkStateRecords } from "./checks/record-checks.ts";
import { checkTakeovers, isCausedByReplacement } from "./checks/takeover-checks.ts";

/**
 * Runs all checks on a snapshot and returns the findings, most severe first.
 *
 * This is the only place that decides cluster health: commands, the console, metrics and exit codes all use
 * its result. Findings that are only a consequence of another are omitted. For example, a node that is down
 * gets no finding about its replication link.
 */
export function evaluateFindings(topology: Topology, snapshot: Snapshot): Finding[] {
  const checked = replaceStarvedFindings(snapshot, runChecks(topology, snapshot));
  const damaged = checkStateRecords(snapshot);
  const findings = damaged.length === 0 ? checked : [...damaged, ...checked].sort(compareBySeriousness);
  return adaptActions(
    topology,
    // With changed defaults there is no edit to undo, and `up` itself names the missing lines.
    snapshot.unappliedChanges == null || snapshot.changedDefaultsAdvice != null
      ? findings
      : findings.map(adviseAroundEdit),
  );
}

/** Corrects the advice to run `up`, which is refused while an edit waits for `restart --all-at-once`. */
function adviseAroundEdit(finding: Finding): Finding {
  const needsUp = finding.remedy.some(
    (part) => typeof part !== "string" && (part.type === "start-processes" || part.type === "apply-config"),
  );
  if (!needsUp || finding.severity === "info") return finding;
  const advice = advise`first undo the edit of ${CONFIG_FILE} or apply it with ${vedette`restart --all-at-once`}; if the problem remains: ${finding.remedy}`;
  return { ...finding, ...toSuggestedAction(advice) };
}

function runChecks(topology: Topology, snapshot: Snapshot): Finding[] {
  const view = createSnapshotWithTopology(topology, snapshot);
  // The other checks would mistake the cluster's own nodes for failed or foreign ones.
  const changedServices = checkServiceAddresses(view);
  if (changedServices.length > 0)
    return [...changedServices, checkUnfinishedRestore(view), ...checkRecordedState(view)]
      .filter((finding) => finding !== null)
      .filter((finding) => shouldReportFinding(snapshot, finding))
      .sort(compareBySeriousness);
  const addressMismatch = checkAddressMismatch(view);
  if (addressMismatch !== null) return [addressMismatch];
  const restore = checkUnfinishedRestore(view);
  if (restore?.severity === "error") return [...checkForeignListeners(view), restore];
  const rootCa = checkRootCa(view);
  const clusterWide =
    checkHostIsolated(view) ??
    checkAllNodesDown(view) ??
    checkClusterWideAuthFailure(view) ??
    checkAllCertificatesExpired(view) ??
    (rootCa?.isClusterWide ? rootCa.finding : checkAllUnreachable(view));
  if (clusterWide !== null) return [...checkForeignListeners(view), clusterWide];
  const all = runClusterChecks(view, { restore, rootCa: rootCa?.finding ?? null });
  return mergeDuplicateFindings(all.filter((finding) => finding !== null))
    .filter((finding) => shouldReportFinding(snapshot, finding) && !isCausedByUnreachableHost(view, finding))
    .filter((finding) => !isCausedByAdoptedMaster(view, finding) && !isCausedByReplacement(view, finding))
    .filter(({ node }) => node === null || !rootCa?.affected.includes(node))
    .sort(compareBySeriousness);
}

function runClusterChecks(
  view: SnapshotWithTopology,
  { restore, rootCa }: Record<"restore" | "rootCa", Finding | null>,
): (Finding | null)[] {
  const { standby } = view.snapshot;
  const { master, sentinels, backups, actions } = getExpectations(view.snapshot);
  return [
    ...checkForeignListeners(view),
    ...checkUnreachableHosts(view),
    checkOutdatedHosts(view),
    ...(master ? [...checkTakeovers(view), ...checkMaster(view)] : []),
    ...checkAnonymousAccess(view),
    ...(master ? [...checkApplicationOverload(view), checkMasterActivity(view)] : []),
    ...checkCertificateExpiry(view),
    checkCertificateRenewal(view),
    rootCa,
    ...(standby ? checkStandby(view, standby) : [...checkDataNodes(view), ...checkNodeScripts(view)]),
    ...checkRecentCrashLoops(view),
    ...(master ? [...checkClientCounts(view), ...checkForeignReplicas(view)] : []),
    ...(sentinels ? [...checkSentinels(view), ...checkForeignSentinels(view)] : []),
    ...(sentinels ? [...checkSentinelClocks(view), ...checkSentinelTiming(view)] : []),
    ...checkAuxServices(view),
    checkAlertDelivery(view),
    ...(backups ? checkBackups(view) : []),
    ...(actions ? [restore, checkUnfinishedPasswordRotation(view)] : []),
    ...(actions ? [checkPasswordSecret(view), ...checkUserSecrets(view)] : []),
    checkUnappliedChanges(view),
    ...(master ? checkDeploymentBestPractices(view) : checkSupervisorsRunning(view)),
  ];
}

/** Runs the checks that protect data and do not depend on the nodes' addresses. */
function checkRecordedState(view: SnapshotWithTopology): Finding[] {
  return [...checkCertificateExpiry(view), ...checkBackups(view)];
}

/**
 * Returns false if the user has dismissed the finding. Only `info` findings can be dismissed; warnings and
 * errors are always reported.
 */
export function shouldReportFinding(
  { dismissed }: Snapshot,
  { code, severity }: { code: string; severity: Severity },
): boolean {
  return severity !== "info" || dismissed?.[code] === undefined;
}

/** Findings that usually affect several Sentinels identically and that one command fixes for all of them. */
const MERGEABLE_CODES: ReadonlySet<FindingCode> = new Set([
  "SENTINEL_MISSES_REPLICA",
  "SENTINEL_STALE_ENTRY",
  "SENTINEL_TILT",
  "SENTINEL_TIMING",
]);

/**
 * Merges identical findings from several Sentinels into one, because they need only one fix. An example is a
 * stale replica entry on all Sentinels.
 */
function mergeDuplicateFindings(all: readonly Finding[]): Finding[] {
  const groups = new Map<string, [Finding, ...Finding[]]>();
  for (const [index, finding] of all.entries()) {
    const { code, node, message, action } = finding;
    const messageWithoutNode = message.replaceAll(node ?? "", "");
    const key = MERGEABLE_CODES.has(code) ? JSON.stringify([code, messageWithoutNode, action]) : `${index}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [finding]);
    else group.push(finding);
  }
  return [...groups.values()].map(([first, ...others]) => {
    const nodes = others.flatMap(({ node }) => node ?? []);
    if (nodes.length === 0) return first;
    return { ...first, node: null, message: `${first.message}; this also applies to ${formatList(nodes)}` };
  });
}

/**
 * Returns one finding for a cluster in which no process runs, instead of one per node. Returns null if a node
 * is crash-looping or its unit was stopped, because that needs its own finding.
 */
function checkAllNodesDown({ snapshot: { nodes, sentinels } }: SnapshotWithTopology): Finding | null {
  const isAllDown =
    nodes.every((node) => node.state === "down" && !node.isInBackoff) &&
    sentinels.every(
      (sentinel) => !sentinel.up && !sentinel.authError && !canBeRunning(sentinel) && !sentinel.isInBackoff,
    );
  if (!isAllDown || [...nodes, ...sentinels].some(({ isUnitStopped }) => isUnitStopped)) return null;
  const shouldBeRunning = [...nodes, ...sentinels].some((node) => node.shouldRun);
  return createFinding(shouldBeRunning ? "ALL_DOWN" : "NOT_STARTED", "error", null, {
    message: shouldBeRunning
      ? "the cluster should be running, but all processes are down: the host rebooted, or they were killed"
      : "the cluster is not running: it was stopped or has never been started",
    action: START_PROCESSES,
  });
}
