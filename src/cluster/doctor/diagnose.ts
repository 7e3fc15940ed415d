import type { RedisNode, Topology } from "../../topology/model.ts";
import type { ClusterDiagnostics } from "./examination.ts";
import { FINDING_CODES, FINDING_CATALOG, createSeverityComparator, type Finding } from "../finding.ts";
import { evaluateFindings, shouldReportFinding } from "../findings.ts";
import type { Snapshot } from "../snapshot.ts";
import { diagnoseAccess, diagnoseAclUsers } from "./access.ts";
import { diagnoseBackups, diagnoseMissingDataFiles } from "./keeping.ts";
import {
  createDoctorContext,
  DOCTOR_CODES,
  type DoctorContext,
  type Diagnosis,
  type DoctorFix,
  type FindingCause,
} from "./diagnosis.ts";
import { diagnoseHost } from "./host.ts";
import {
  diagnoseSyncLoops,
  findLinkDownCause,
  diagnoseReplication,
  describeLagCause,
} from "./replication.ts";
import { diagnoseClientLoad } from "./load.ts";
import { describeLargeBacklog, diagnoseMemory } from "./memory.ts";
import { diagnoseSettings } from "./settings.ts";
import { diagnoseServerVersions } from "./versions.ts";

/**
 * All that is wrong or worth knowing: what `findings` sees, with its causes, and what only a closer look shows. The worst first.
 *
 * As there, what follows from something else is left out: keys that are dropped are one finding, not two.
 */
export function diagnoseCluster(
  topology: Topology,
  snapshot: Snapshot,
  diagnostics: ClusterDiagnostics,
): Diagnosis[] {
  const ctx = createDoctorContext(topology, snapshot, diagnostics);
  const baseFindings = evaluateFindings(topology, snapshot);
  if (baseFindings.some(({ code, node }) => node === null && BLOCKING_CODES.has(code)))
    return baseFindings.map((finding) => withCause(ctx, finding));
  const doctorFindings = runDoctorChecks(ctx);
  const withCauses = baseFindings
    .filter((finding) => !doctorFindings.some((each) => isCauseOf(each, finding)))
    .map((finding) => withCause(ctx, finding));
  return [...withCauses, ...doctorFindings.filter((each) => !isConsequenceOf(each, withCauses))]
    .filter((each) => shouldReportFinding(snapshot, each))
    .sort(createSeverityComparator([...FINDING_CODES, ...DOCTOR_CODES]));
}

/** As long as one of these stands, the cluster cannot be held against the topology. */
const BLOCKING_CODES: ReadonlySet<string> = new Set([
  "ELSEWHERE",
  "NOT_APPLIED",
  "RESTORE_UNFINISHED",
  "NOT_STARTED",
  "ALL_DOWN",
  "NODE_AUTH",
  "CERTIFICATE_EXPIRES",
]);

function runDoctorChecks(ctx: DoctorContext): Diagnosis[] {
  return [
    ...diagnoseSyncLoops(ctx),
    ...diagnoseMissingDataFiles(ctx),
    ...diagnoseAccess(ctx),
    ...diagnoseAclUsers(ctx),
    ...diagnoseSettings(ctx),
    ...diagnoseReplication(ctx),
    ...diagnoseMemory(ctx),
    ...diagnoseClientLoad(ctx),
    ...diagnoseHost(ctx),
    ...diagnoseServerVersions(ctx),
    ...diagnoseBackups(ctx),
  ].map((result) => ({ ...result, evidence: result.evidence ?? {}, remedy: result.remedy ?? null }));
}

/** Whether the closer look has found out what is behind a finding. */
function isCauseOf(diagnosis: Diagnosis, { code, node }: Finding): boolean {
  if (diagnosis.code === "EVICTING") return code === "MEMORY_HIGH";
  if (diagnosis.code === "SENTINEL_SETTING")
    return code === "SENTINEL_QUORUM" && diagnosis.node === node && "quorum" in diagnosis.evidence;
  return (
    diagnosis.code === "SYNC_LOOP" &&
    diagnosis.node === node &&
    (code === "REPLICA_SYNCING" || code === "REPLICA_LINK_DOWN")
  );
}

/** Of the backups the steward has told already; and who is refused at the master is the replica whose link is down. */
function isConsequenceOf({ code, evidence }: Diagnosis, baseFindings: readonly Diagnosis[]): boolean {
  const hasCode = (expectedCode: string) => baseFindings.some((each) => each.code === expectedCode);
  if (code === "LOGINS_REFUSED")
    return hasCode("REPLICA_LINK_DOWN") && REPLICATION_USERS.has(String(evidence["users"]));
  return (code === "BACKUP_OLD" || code === "BACKUP_UNVERIFIED") && hasCode("BACKUP_FAILED");
}

/** As whom replicas go to their master, with users and without. */
const REPLICATION_USERS: ReadonlySet<string> = new Set(["replication", "default"]);

function withCause(ctx: DoctorContext, finding: Finding): Diagnosis {
  const { cause = "", remedy = null } = findCause(ctx, finding);
  return {
    ...finding,
    message: finding.message + cause,
    action: remedy === null ? finding.action : "vedette doctor --fix",
    risk: FINDING_CATALOG[finding.code].risk,
    evidence: {},
    remedy,
  };
}

function findCause(ctx: DoctorContext, finding: Finding): FindingCause {
  const { topology, snapshot } = ctx;
  const { code, node } = finding;
  if (code === "MEMORY_HIGH") return { cause: describeLargeBacklog(ctx, node) };
  if (code === "REPLICA_LAGS") return { cause: describeLagCause(ctx, finding) };
  if (code === "REPLICA_LINK_DOWN") return findLinkDownCause(ctx, finding);
  if (code === "NO_QUORUM" && node !== null) return { remedy: planQuorumFix(ctx, node) };
  if (code === "STEWARD_DOWN" && snapshot.pause === null) return { remedy: { do: "start-steward" } };
  const config = topology.redis.nodes.find(({ id }) => id === node);
  if (config === undefined) return {};
  const setting = getCorrectiveSetting(code, config, snapshot);
  if (setting === null) return {};
  return { remedy: { do: "set-config", node: config.id, settings: [setting] } };
}

/** A Sentinel that wants more votes than there are Sentinels was told so by hand. */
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
