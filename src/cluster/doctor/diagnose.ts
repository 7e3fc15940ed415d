import type { RedisNode, Topology } from "../../topology/model.ts";
import type { Examination } from "./examination.ts";
import { FINDING_CODES, FINDINGS, worstFirst, type Finding } from "../finding.ts";
import { findings, isTold } from "../findings.ts";
import type { Snapshot } from "../snapshot.ts";
import { judgeAccess, judgeUsers } from "./access.ts";
import { judgeKeeping, judgeFiles } from "./keeping.ts";
import { caseOf, DOCTOR_CODES, type Case, type Diagnosis, type Remedy, type Cause } from "./diagnosis.ts";
import { judgeHost } from "./host.ts";
import { judgeCopies, linkCause, judgeReplication, lagCause } from "./replication.ts";
import { judgeLoad } from "./load.ts";
import { describeLargeBacklog, judgeMemory } from "./memory.ts";
import { judgeSettings } from "./settings.ts";
import { checkVersions } from "./versions.ts";

/**
 * All that is wrong or worth knowing: what `findings` sees, with its causes, and what only a closer look shows. The worst first.
 *
 * As there, what follows from something else is left out: keys that are dropped are one finding, not two.
 */
export function diagnose(topology: Topology, snapshot: Snapshot, examination: Examination): Diagnosis[] {
  const given = caseOf(topology, snapshot, examination);
  const judged = findings(topology, snapshot);
  if (judged.some(({ code, node }) => node === null && ALONE.has(code)))
    return judged.map((finding) => withCause(given, finding));
  const closer = closerLook(given);
  const own = judged
    .filter((finding) => !closer.some((each) => explains(each, finding)))
    .map((finding) => withCause(given, finding));
  return [...own, ...closer.filter((each) => !followsFrom(each, own))]
    .filter((each) => isTold(snapshot, each))
    .sort(worstFirst([...FINDING_CODES, ...DOCTOR_CODES]));
}

/** As long as one of these stands, the cluster cannot be held against the topology. */
const ALONE: ReadonlySet<string> = new Set([
  "ELSEWHERE",
  "NOT_APPLIED",
  "RESTORE_UNFINISHED",
  "NOT_STARTED",
  "ALL_DOWN",
  "NODE_AUTH",
  "CERTIFICATE_EXPIRES",
]);

function closerLook(given: Case): Diagnosis[] {
  return [
    ...judgeCopies(given),
    ...judgeFiles(given),
    ...judgeAccess(given),
    ...judgeUsers(given),
    ...judgeSettings(given),
    ...judgeReplication(given),
    ...judgeMemory(given),
    ...judgeLoad(given),
    ...judgeHost(given),
    ...checkVersions(given),
    ...judgeKeeping(given),
  ].map((symptom) => ({ ...symptom, evidence: symptom.evidence ?? {}, remedy: symptom.remedy ?? null }));
}

/** Whether the closer look has found out what is behind a finding. */
function explains(closer: Diagnosis, { code, node }: Finding): boolean {
  if (closer.code === "EVICTING") return code === "MEMORY_HIGH";
  if (closer.code === "SENTINEL_SETTING")
    return code === "SENTINEL_QUORUM" && closer.node === node && "quorum" in closer.evidence;
  return (
    closer.code === "SYNC_LOOP" &&
    closer.node === node &&
    (code === "REPLICA_SYNCING" || code === "REPLICA_LINK_DOWN")
  );
}

/** Of the backups the steward has told already; and who is refused at the master is the replica whose link is down. */
function followsFrom({ code, evidence }: Diagnosis, own: readonly Diagnosis[]): boolean {
  const has = (wanted: string) => own.some((each) => each.code === wanted);
  if (code === "LOGINS_REFUSED") return has("REPLICA_LINK_DOWN") && REPLICAS.has(String(evidence["users"]));
  return (code === "BACKUP_OLD" || code === "BACKUP_UNVERIFIED") && has("BACKUP_FAILED");
}

/** As whom replicas go to their master, with users and without. */
const REPLICAS: ReadonlySet<string> = new Set(["replication", "default"]);

function withCause(given: Case, finding: Finding): Diagnosis {
  const { cause = "", remedy = null } = causeOf(given, finding);
  return {
    ...finding,
    message: finding.message + cause,
    action: remedy === null ? finding.action : "vedette doctor --fix",
    risk: FINDINGS[finding.code].risk,
    evidence: {},
    remedy,
  };
}

function causeOf(given: Case, finding: Finding): Cause {
  const { topology, snapshot } = given;
  const { code, node } = finding;
  if (code === "MEMORY_HIGH") return { cause: describeLargeBacklog(given, node) };
  if (code === "REPLICA_LAGS") return { cause: lagCause(given, finding) };
  if (code === "REPLICA_LINK_DOWN") return linkCause(given, finding);
  if (code === "NO_QUORUM" && node !== null) return { remedy: quorumOf(given, node) };
  if (code === "STEWARD_DOWN" && snapshot.pause === null) return { remedy: { do: "start-steward" } };
  const configured = topology.redis.nodes.find(({ id }) => id === node);
  if (configured === undefined) return {};
  const setting = settingFor(code, configured, snapshot);
  if (setting === null) return {};
  return { remedy: { do: "set-config", node: configured.id, settings: [setting] } };
}

/** A Sentinel that wants more votes than there are Sentinels was told so by hand. */
function quorumOf({ topology, examination }: Case, id: string): Remedy | null {
  const { quorum } = topology.sentinel;
  const asked = examination.sentinels.find(({ node }) => node === id)?.quorum ?? quorum;
  return asked === quorum ? null : { do: "set-sentinel", node: id, option: "quorum", value: String(quorum) };
}

function settingFor(
  code: Finding["code"],
  { id, priority, minReplicas }: RedisNode,
  { nodes }: Snapshot,
): [name: string, value: string] | null {
  if (code === "AOF_OFF") return ["appendonly", "yes"];
  const asked = nodes.find(({ node }) => node === id)?.minReplicas?.toWrite ?? 0;
  if (code === "TOO_FEW_REPLICAS" && asked > minReplicas.toWrite)
    return ["min-replicas-to-write", String(minReplicas.toWrite)];
  return code === "REPLICA_NOT_PROMOTABLE" ? ["replica-priority", String(priority)] : null;
}
