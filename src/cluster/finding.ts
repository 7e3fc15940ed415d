import type { NodeId } from "../config/topology.ts";

/** The line of `vedette health` that shows a finding: the affected node's own line, or a cluster-wide one. */
export type HealthCheckGroup =
  | "node"
  | "cluster"
  | "master"
  | "quorum"
  | "sentinels"
  | "persistence"
  | "memory"
  | "application"
  | "versions"
  | "supervisor"
  | "proxy"
  | "monitoring"
  | "backups"
  | "failover";

const RISK_NO_FAILOVER = "when the master dies nobody takes over, or somebody with less data does";
const RISK_REDUCED_REDUNDANCY = "one failure less can be borne";
const RISK_WRITES_REFUSED = "writes are refused";

/**
 * All finding codes, most serious first, each with its health check group and the risk of ignoring it.
 *
 * The codes are a stable interface: scripts, alerts and `docs/findings.md` refer to them.
 */
export const FINDING_CATALOG = {
  FOREIGN_LISTENER: {
    group: "node",
    risk: "commands for that server hit somebody else, and the other way round",
  },
  ADDRESS_MISMATCH: { group: "cluster", risk: "a command may reach another node than the one that it names" },
  CONFIG_NOT_APPLIED: {
    group: "cluster",
    risk: "no command that changes the cluster begins before it does as the file says",
  },
  RESTORE_UNFINISHED: { group: "cluster", risk: "nodes hold old and new data side by side: none may start" },
  NOT_STARTED: { group: "cluster", risk: "nobody is served" },
  ALL_DOWN: { group: "cluster", risk: "nobody is served" },
  NO_QUORUM: { group: "quorum", risk: "when the master dies nobody takes over" },
  NO_MASTER: { group: "master", risk: "clients find no master: writes fail" },
  MASTER_UNKNOWN: { group: "master", risk: "clients are sent to a server that is not part of this cluster" },
  MASTER_DOWN: { group: "master", risk: "writes fail until another one is promoted" },
  MASTER_IS_REPLICA: { group: "master", risk: "writes fail: clients are sent to a node that refuses them" },
  TWO_MASTERS: { group: "master", risk: "writes to the one that is not named are lost when it is demoted" },
  STALE_MASTER: { group: "master", risk: "writes to it are lost when it is demoted" },
  MASTER_FENCED: { group: "master", risk: RISK_WRITES_REFUSED },
  TOO_FEW_REPLICAS: { group: "master", risk: RISK_WRITES_REFUSED },
  FAILOVER_IN_PROGRESS: { group: "master", risk: "writes fail until it has ended" },
  NODE_AUTH: { group: "node", risk: "Vedette can neither see it nor fix it" },
  ANONYMOUS_ACCESS: {
    group: "node",
    risk: "anybody who reaches the port can read and delete everything, or make the node copy another master",
  },
  ADOPTING: { group: "cluster", risk: "two places hold the data, and clients may still be at the old one" },
  SCRIPTS_DISABLED: { group: "cluster", risk: "your application's scripts fail" },
  APPLICATION_OVERLOAD: { group: "application", risk: "one client can cause an outage or evict every key" },
  CLIENT_LIMIT_REACHED: {
    group: "node",
    risk: "new clients are refused, and a Sentinel or a replica that must connect anew, too",
  },
  CLIENT_LIMIT_NEAR: {
    group: "node",
    risk: "a failover has all clients connect anew, and the last of them are refused",
  },
  NODE_CRASH_LOOP: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_DOWN: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_UNREACHABLE: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_WAITING: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_LOADING: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  REPLICA_WRONG_MASTER: { group: "node", risk: "it may hold other data, and is no candidate for a failover" },
  REPLICA_LINK_DOWN: {
    group: "node",
    risk: "it falls behind: reads are stale and a failover has one candidate less",
  },
  REPLICA_SYNCING: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  REPLICA_LAGS: {
    group: "node",
    risk: "a failover to it loses what it has not got, and reads from it are stale",
  },
  REPLICA_NOT_PROMOTABLE: { group: "node", risk: "no failover chooses it" },
  FOREIGN_REPLICA: {
    group: "sentinels",
    risk: "the next failover may make it master, and all clients would follow it there",
  },
  SAVE_FAILING: {
    group: "persistence",
    risk: "the data on disk grows older, and Redis refuses writes (stop-writes-on-bgsave-error)",
  },
  WRITES_DROPPED: {
    group: "failover",
    risk: "clients were told that these writes are done, and their keys say otherwise",
  },
  AOF_OFF: {
    group: "persistence",
    risk: "acknowledged writes are gone after its next crash; a master would have the replicas drop them, too",
  },
  AOF_FAILING: { group: "persistence", risk: "the data on disk is not what clients were told is written" },
  TRACKING_TABLE_LARGE: {
    group: "memory",
    risk: "keys are evicted and writes fail, even after the client disconnects",
  },
  MEMORY_HIGH: { group: "memory", risk: "writes are refused, or keys dropped, when it is full" },
  VERSION_MIX: { group: "versions", risk: "after a failover replicas may not understand their master" },
  CERTIFICATE_EXPIRES: {
    group: "node",
    risk: "from then on nobody can connect, replicas and Sentinels included",
  },
  SENTINELS_UNRESPONSIVE: { group: "sentinels", risk: "writes fail until the Sentinels can run a failover" },
  SENTINEL_AUTH: { group: "node", risk: RISK_NO_FAILOVER },
  SENTINEL_DOWN: { group: "node", risk: "one more lost Sentinel may end failover" },
  SENTINEL_NOT_MONITORING: { group: "sentinels", risk: RISK_NO_FAILOVER },
  SENTINELS_DISAGREE: {
    group: "sentinels",
    risk: "clients go to different masters, by the Sentinel that they ask",
  },
  SENTINEL_TILT: { group: "node", risk: "it acts on nothing until its clock has been steady for a while" },
  SENTINEL_CLOCK_SET_BACK: { group: "node", risk: "it does not notice that a master hangs" },
  SENTINEL_SEES_DOWN: { group: "sentinels", risk: "a failover may come although the node works" },
  SENTINEL_MISSES_REPLICA: { group: "sentinels", risk: "a failover by this Sentinel does not choose it" },
  SENTINEL_MISSES_PEER: { group: "sentinels", risk: RISK_NO_FAILOVER },
  SENTINEL_STALE_ENTRY: {
    group: "sentinels",
    risk: "dead entries count: a majority of all known Sentinels may not be reached",
  },
  FOREIGN_SENTINEL: {
    group: "sentinels",
    risk: "it votes, and may begin a failover by rules that are not yours",
  },
  SENTINEL_TIMING: { group: "node", risk: "failovers come earlier or later than vedette.yaml says" },
  SENTINEL_QUORUM: { group: "node", risk: "failovers come too early, or not at all" },
  SUPERVISOR_DOWN: {
    group: "supervisor",
    risk: "a node that dies stays dead, and failover takes Sentinel's own time",
  },
  PROXY_DOWN: { group: "proxy", risk: "clients that know the proxy alone reach nothing" },
  PROXY_MISSING: { group: "proxy", risk: "clients that know the proxy alone reach nothing" },
  AUX_SERVICE_DOWN: {
    group: "monitoring",
    risk: "figures and alerts are missing: nobody is told of the next failure",
  },
  AUX_SERVICE_PORT_CONFLICT: {
    group: "monitoring",
    risk: "figures and alerts are missing: nobody is told of the next failure",
  },
  AUX_SERVICE_MISSING: {
    group: "monitoring",
    risk: "figures and alerts are missing: nobody is told of the next failure",
  },
  ALERTS_UNDELIVERED: { group: "monitoring", risk: "nobody is told of the next failure" },
  KEY_COUNT_DROP: {
    group: "backups",
    risk: "keys deleted by mistake are missing, and writes made meanwhile are lost when they are restored",
  },
  BACKUP_FAILED: { group: "backups", risk: "a restore brings back older data" },
  PRUNE_FAILED: { group: "backups", risk: "backups pile up until there is no room for the next one" },
  ARCHIVE_BEHIND: { group: "backups", risk: "a restore to a point in time cannot reach the last minutes" },
  DRILL_FAILED: { group: "backups", risk: "a restore may fail when it is needed" },
  PAUSED: { group: "failover", risk: "when the master dies nobody takes over until the pause ends" },
  RESTORE_NOT_COMMITTED: {
    group: "cluster",
    risk: "the old data takes room, and no other restore can begin",
  },
  ROTATION_UNFINISHED: { group: "cluster", risk: "the old password still lets everybody in who knows it" },
  LEGACY_ACCESS_OPEN: {
    group: "cluster",
    risk: "clients that connect as before the change are let in, and may be heard where TLS was switched on",
  },
  ONE_HOST: { group: "cluster", risk: "when the machine dies everything is gone with it" },
  SENTINELS_COLOCATED: { group: "cluster", risk: "one machine that dies ends failover" },
  NODES_COLOCATED: { group: "cluster", risk: "the loss of one machine stops writes, or loses some" },
  FEW_SENTINELS: { group: "cluster", risk: "one lost Sentinel ends failover" },
  NO_REPLICAS: {
    group: "cluster",
    risk: "when the master dies writes fail until it is back, with what its disk has",
  },
  EVICTION_ENABLED: { group: "memory", risk: "keys vanish without an error when memory is full" },
  PERSISTENCE_OFF: { group: "persistence", risk: "when all processes end the data is gone" },
} as const satisfies Record<string, { group: HealthCheckGroup; risk: string }>;

export type FindingCode = keyof typeof FINDING_CATALOG;

export const FINDING_CODES = Object.keys(FINDING_CATALOG) as readonly FindingCode[];

/**
 * `error` affects service now, and `warning` may affect it later. `info` is a recommendation and never
 * changes an exit code.
 */
export type Severity = "error" | "warning" | "info";

/** A problem or recommendation that a check derived from the observed state of the cluster. */
export interface Finding {
  code: FindingCode;
  severity: Severity;
  /** The affected node, or null if the finding concerns the whole cluster. */
  node: NodeId | null;
  /** The observed state, and the expected state where that is not obvious. */
  message: string;
  /** How to fix the problem, as a command to run where possible. */
  action: string;
}

/** Creates a finding with its fields in the order of the `--json` output. */
export function createFinding(
  code: FindingCode,
  severity: Severity,
  node: NodeId | null,
  text: Pick<Finding, "message" | "action">,
): Finding {
  return { code, severity, node, ...text };
}

/** Returns true if no finding is a warning or an error. */
export function isHealthy(findings: readonly Pick<Finding, "severity">[]): boolean {
  return findings.every(({ severity }) => severity === "info");
}

const SEVERITY_RANK = { error: 0, warning: 1, info: 2 } as const;

/**
 * Creates a comparator that sorts findings by severity, errors first, and then by their position in `codes`.
 */
export function createSeverityComparator<Code>(codes: readonly Code[]) {
  return (one: { code: Code; severity: Severity }, other: typeof one): number =>
    SEVERITY_RANK[one.severity] - SEVERITY_RANK[other.severity] ||
    codes.indexOf(one.code) - codes.indexOf(other.code);
}
