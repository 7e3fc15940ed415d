import { toSuggestedAction, vedette } from "../../../base/remedy.ts";
import type { RedisNode, Topology } from "../../../config/topology.ts";
import type { ClusterDiagnostics } from "../../../cluster/status/diagnostic-data.ts";
import { FINDINGS } from "../../../cluster/finding-codes/finding-table.ts";
import { compareBySeriousness, type Finding } from "../../../cluster/finding.ts";
import { evaluateFindings, shouldReportFinding } from "../../../cluster/evaluate-findings.ts";
import { adaptActions } from "../../../cluster/advice/adapt-remedy.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { getExpectations } from "../../../cluster/expectations.ts";
import { diagnoseAccess, diagnoseAclUsers } from "./doctor-access-checks.ts";
import { diagnoseBackups, diagnoseMissingDataFiles } from "./doctor-backup-checks.ts";
import {
  createDoctorContext,
  type DoctorContext,
  type Diagnosis,
  type DoctorFix,
  type FindingCause,
} from "./diagnosis.ts";
import { diagnoseHost } from "./doctor-host-checks.ts";
import {
  diagnoseSyncLoops,
  findLinkDownCause,
  diagnoseReplication,
  describeLagCause,
} from "./doctor-replication-checks.ts";
import { diagnoseClientLoad } from "./doctor-load-checks.ts";
import { diagnoseMemory } from "./doctor-memory-checks.ts";
import { diagnoseSettings } from "./doctor-setting-checks.ts";
import { diagnoseServerVersions } from "./doctor-version-checks.ts";

/**
 * Returns the results of `vedette doctor`, most severe first: the regular findings with their causes, and the
 * problems that only the collected diagnostics reveal.
 *
 * As in `evaluateFindings`, consequences of another problem are omitted. For example, key eviction is not
 * also reported as high memory usage.
 */
export function diagnoseCluster(
  topology: Topology,
  snapshot: Snapshot,
  diagnostics: ClusterDiagnostics,
): Diagnosis[] {
  const ctx = createDoctorContext(topology, snapshot, diagnostics);
  const baseFindings = evaluateFindings(topology, snapshot);
  if (
    baseFindings.some(
      ({ code, node }) => code === "SERVICE_ADDRESS_CHANGED" || (node === null && BLOCKING_CODES.has(code)),
    )
  )
    return baseFindings.map((finding) => withCause(ctx, finding));
  const doctorFindings = adaptActions(topology, runDoctorChecks(ctx));
  const withCauses = baseFindings
    .filter((finding) => !doctorFindings.some((each) => isCauseOf(each, finding)))
    .map((finding) => withCause(ctx, finding));
  return [...withCauses, ...doctorFindings.filter((each) => !isConsequenceOf(each, withCauses))]
    .filter((each) => shouldReportFinding(snapshot, each))
    .sort(compareBySeriousness);
}

/**
 * Cluster-wide findings with these codes make a comparison with the topology meaningless, so the doctor
 * checks are skipped.
 */
const BLOCKING_CODES: ReadonlySet<string> = new Set([
  "ADDRESS_MISMATCH",
  "CONFIG_NOT_APPLIED",
  "RESTORE_UNFINISHED",
  "NOT_STARTED",
  "ALL_DOWN",
  "ALL_UNREACHABLE",
  "ROOT_CA_CHANGED",
  "HOST_OVERLOADED",
  "HOST_ISOLATED",
  "NODE_AUTH",
  "CERTIFICATE_EXPIRES",
]);

function runDoctorChecks(ctx: DoctorContext): Diagnosis[] {
  const expected = getExpectations(ctx.snapshot);
  return [
    ...(expected.master ? diagnoseSyncLoops(ctx) : []),
    ...diagnoseMissingDataFiles(ctx),
    ...diagnoseAccess(ctx),
    ...diagnoseAclUsers(ctx),
    ...diagnoseSettings(ctx),
    ...(expected.master ? diagnoseReplication(ctx) : []),
    ...diagnoseMemory(ctx),
    ...diagnoseClientLoad(ctx),
    ...diagnoseHost(ctx),
    ...diagnoseServerVersions(ctx),
    ...(expected.backups ? diagnoseBackups(ctx) : []),
  ].map((result) => ({
    ...result,
    risk: result.risk ?? FINDINGS[result.code].risk,
    evidence: result.evidence ?? {},
    fix: result.fix ?? null,
  }));
}

/** Returns true if a doctor diagnosis identifies the cause of a regular finding and therefore replaces it. */
function isCauseOf(diagnosis: Diagnosis, { code, node }: Finding): boolean {
  if (diagnosis.code === "KEYS_EVICTED") return code === "MEMORY_HIGH";
  if (diagnosis.code === "SENTINEL_SETTING")
    return code === "SENTINEL_QUORUM" && diagnosis.node === node && "quorum" in diagnosis.evidence;
  return (
    diagnosis.code === "SYNC_LOOP" &&
    diagnosis.node === node &&
    (code === "REPLICA_SYNCING" || code === "REPLICA_LINK_DOWN")
  );
}

/**
 * Returns true if a doctor diagnosis is only a consequence of a regular finding: denied logins from a replica
 * whose link is down, or an old or unverified backup after a reported backup failure.
 */
function isConsequenceOf({ code, evidence }: Diagnosis, baseFindings: readonly Diagnosis[]): boolean {
  const hasCode = (expectedCode: string) => baseFindings.some((each) => each.code === expectedCode);
  if (code === "ACL_DENIALS")
    return hasCode("REPLICA_LINK_DOWN") && REPLICATION_USERS.has(String(evidence["users"]));
  return (
    (code === "BACKUP_OLD" || code === "BACKUP_UNVERIFIED") &&
    baseFindings.some((each) => each.code === "BACKUP_FAILED" && each.severity !== "info")
  );
}

/** The users that replicas authenticate as, with and without ACL users. */
const REPLICATION_USERS: ReadonlySet<string> = new Set(["replication", "default"]);

function withCause(ctx: DoctorContext, finding: Finding): Diagnosis {
  const { cause = "", fix = null } = findCause(ctx, finding);
  return {
    ...finding,
    message: finding.message + cause,
    ...(fix !== null && toSuggestedAction(vedette`doctor --fix`)),
    risk: FINDINGS[finding.code].risk,
    evidence: {},
    fix,
  };
}

function findCause(ctx: DoctorContext, finding: Finding): FindingCause {
  const { topology, snapshot } = ctx;
  const { code, node } = finding;
  if (code === "REPLICA_LAGS") return { cause: describeLagCause(ctx, finding) };
  if (code === "REPLICA_LINK_DOWN") return findLinkDownCause(ctx, finding);
  if (code === "NO_QUORUM" && node !== null) return { fix: planQuorumFix(ctx, node) };
  if (code === "SUPERVISOR_DOWN" && canStartSupervisors(snapshot)) return { fix: { do: "start-supervisor" } };
  const config = topology.redis.nodes.find(({ id }) => id === node);
  if (config === undefined) return {};
  const setting = getCorrectiveSetting(code, config, snapshot);
  if (setting === null) return {};
  return { fix: { do: "set-config", node: config.id, settings: [setting] } };
}

/** The fix starts the supervisors of all hosts, so it needs every agent and every unit. */
function canStartSupervisors({ pause, supervisor, unreachableHosts }: Snapshot): boolean {
  const hasStoppedUnit = supervisor.perHost?.some(({ isUnitStopped }) => isUnitStopped) === true;
  return pause === null && unreachableHosts === undefined && !hasStoppedUnit;
}

/**
 * Returns a fix that restores the configured quorum if a Sentinel's quorum was changed manually, for example
 * to more than the number of Sentinels.
 */
function planQuorumFix({ topology, diagnostics }: DoctorContext, id: string): DoctorFix | null {
  const { quorum } = topology.sentinel;
  const effectiveQuorum = diagnostics.sentinels.find(({ node }) => node === id)?.quorum ?? quorum;
  return effectiveQuorum === quorum
    ? null
    : { do: "set-sentinel", node: id, option: "quorum", value: String(quorum) };
}

function getCorrectiveSetting(
  code: Finding["code"],
  { id, priority, minReplicas }: RedisNode,
  { nodes }: Snapshot,
): [name: string, value: string] | null {
  if (code === "AOF_OFF") return ["appendonly", "yes"];
  const effectiveMinReplicas = nodes.find(({ node }) => node === id)?.minReplicas?.toWrite ?? 0;
  if (code === "TOO_FEW_REPLICAS" && effectiveMinReplicas > minReplicas.toWrite)
    return ["min-replicas-to-write", String(minReplicas.toWrite)];
  return code === "REPLICA_NOT_PROMOTABLE" ? ["replica-priority", String(priority)] : null;
}
