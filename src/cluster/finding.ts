import type { NodeId } from "../config/topology.ts";

/** The line of `vedette health` that shows a finding: the affected node's own line, or a cluster-wide one. */
export type HealthCheckGroup =
  | "node"
  | "cluster"
  | "hosts"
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

const RISK_NO_FAILOVER = "if the master fails, no replica is promoted, or one with less data is";
const RISK_REDUCED_REDUNDANCY = "redundancy is reduced: the cluster tolerates one failure fewer";
const RISK_WRITES_REFUSED = "the master does not accept writes";

/**
 * The codes that `vedette status` reports, most serious first, each with its health check group and the risk
 * of ignoring it.
 *
 * The codes are a stable interface: scripts and alerts refer to them. `finding-catalog.ts` describes them.
 */
export const STATUS_FINDINGS = {
  FOREIGN_LISTENER: {
    group: "node",
    risk: "commands intended for the node reach the other process, and vice versa",
  },
  ADDRESS_MISMATCH: { group: "cluster", risk: "a command may be sent to the wrong node" },
  CONFIG_NOT_APPLIED: {
    group: "cluster",
    risk: "operations that change the cluster are blocked until vedette.yaml is applied",
  },
  RESTORE_UNFINISHED: {
    group: "cluster",
    risk: "the nodes hold a mix of old and restored data, so no node is allowed to start",
  },
  NOT_STARTED: { group: "cluster", risk: "clients cannot read or write" },
  ALL_DOWN: { group: "cluster", risk: "clients cannot read or write" },
  HOST_ISOLATED: { group: "cluster", risk: "clients that can reach only this host cannot write" },
  HOST_UNREACHABLE: { group: "hosts", risk: RISK_REDUCED_REDUNDANCY },
  NO_QUORUM: { group: "quorum", risk: "if the master fails, no replica is promoted" },
  NO_MASTER: { group: "master", risk: "clients cannot find a master, so writes fail" },
  MASTER_UNKNOWN: { group: "master", risk: "clients are sent to a server that is not part of this cluster" },
  MASTER_DOWN: { group: "master", risk: "writes fail until a replica is promoted" },
  MASTER_IS_REPLICA: { group: "master", risk: "the Sentinels send clients to a replica, so writes fail" },
  TWO_MASTERS: {
    group: "master",
    risk: "writes to the master that the Sentinels do not report are lost when it is demoted",
  },
  STALE_MASTER: { group: "master", risk: "writes to this node are lost when it is demoted" },
  MASTER_FENCED: { group: "master", risk: RISK_WRITES_REFUSED },
  TOO_FEW_REPLICAS: { group: "master", risk: RISK_WRITES_REFUSED },
  FAILOVER_IN_PROGRESS: { group: "master", risk: "writes fail until the failover completes" },
  NODE_AUTH: { group: "node", risk: "Vedette cannot monitor or repair this node" },
  ANONYMOUS_ACCESS: {
    group: "node",
    risk: "anyone who can reach the port can read and delete all data, or make the node replicate from another server",
  },
  ADOPTING: {
    group: "cluster",
    risk: "the data exists in two deployments, and clients may still use the old server",
  },
  SCRIPTS_DISABLED: { group: "cluster", risk: "your application's scripts fail" },
  APPLICATION_OVERLOAD: { group: "application", risk: "one client can cause an outage or evict every key" },
  CLIENT_LIMIT_REACHED: {
    group: "node",
    risk: "new connections are rejected, including those of Sentinels and replicas that reconnect",
  },
  CLIENT_LIMIT_NEAR: {
    group: "node",
    risk: "all clients reconnect during a failover, and those above the limit are rejected",
  },
  NODE_CRASH_LOOP: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_DOWN: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_UNREACHABLE: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_WAITING: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  NODE_LOADING: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  REPLICA_WRONG_MASTER: {
    group: "node",
    risk: "the replica may hold different data and is not a failover candidate",
  },
  REPLICA_LINK_DOWN: {
    group: "node",
    risk: "the replica falls behind: its reads are stale, and there is one failover candidate fewer",
  },
  REPLICA_SYNCING: { group: "node", risk: RISK_REDUCED_REDUNDANCY },
  REPLICA_LAGS: {
    group: "node",
    risk: "promoting this replica loses the writes that it has not received, and its reads are stale",
  },
  REPLICA_NOT_PROMOTABLE: { group: "node", risk: "the replica is never promoted in a failover" },
  REPLICA_WOULD_EVICT: { group: "memory", risk: "a failover evicts keys, or has one candidate fewer" },
  FOREIGN_REPLICA: {
    group: "sentinels",
    risk: "a failover may promote the unmanaged replica, or lose writes that only it has acknowledged",
  },
  SAVE_FAILING: {
    group: "persistence",
    risk: "the data on disk becomes outdated, and Redis rejects writes (stop-writes-on-bgsave-error)",
  },
  WRITES_DROPPED: {
    group: "failover",
    risk: "writes that were acknowledged to clients are missing from the data",
  },
  LOST_WRITES_UNKNOWN: {
    group: "failover",
    risk: "acknowledged writes may be missing, and any preserved files use disk space",
  },
  NEWER_DATA_KEPT: {
    group: "persistence",
    risk: "the cluster serves older data, and restoring the kept files discards every write from now on",
  },
  AOF_OFF: {
    group: "persistence",
    risk: "after a crash, the node's AOF would lack all later writes",
  },
  AOF_FAILING: {
    group: "persistence",
    risk: "acknowledged writes are not reaching the AOF, so this node would lose them in a crash",
  },
  TRACKING_TABLE_LARGE: {
    group: "memory",
    risk: "keys are evicted and writes fail, even after the client disconnects",
  },
  MEMORY_HIGH: { group: "memory", risk: "at maxmemory, writes are rejected or keys are evicted" },
  VERSION_MIX: {
    group: "versions",
    risk: "after a failover, older replicas may be unable to replicate from the new master",
  },
  CERTIFICATE_EXPIRES: {
    group: "node",
    risk: "after the certificate expires, clients, replicas and Sentinels cannot connect",
  },
  SENTINELS_UNRESPONSIVE: { group: "sentinels", risk: "writes fail until the Sentinels can run a failover" },
  SENTINEL_AUTH: { group: "node", risk: RISK_NO_FAILOVER },
  SENTINEL_DOWN: { group: "node", risk: "losing another Sentinel may make failover impossible" },
  SENTINEL_NOT_MONITORING: { group: "sentinels", risk: RISK_NO_FAILOVER },
  SENTINELS_DISAGREE: {
    group: "sentinels",
    risk: "clients are sent to different masters, depending on which Sentinel they query",
  },
  SENTINEL_TILT: { group: "node", risk: "the Sentinel takes no action until it leaves TILT mode" },
  SENTINEL_CLOCK_SET_BACK: { group: "node", risk: "the Sentinel cannot detect a hung master" },
  SENTINEL_SEES_DOWN: { group: "sentinels", risk: "a failover may start although the node is healthy" },
  SENTINEL_MISSES_REPLICA: {
    group: "sentinels",
    risk: "a failover led by this Sentinel cannot promote the undiscovered replica",
  },
  SENTINEL_MISSES_PEER: { group: "sentinels", risk: RISK_NO_FAILOVER },
  SENTINEL_STALE_ENTRY: {
    group: "sentinels",
    risk: "stale Sentinel entries count as voters, so a failover may not get a majority",
  },
  FOREIGN_SENTINEL: {
    group: "sentinels",
    risk: "the unmanaged Sentinel votes in elections and may start a failover based on its own settings",
  },
  SENTINEL_TIMING: {
    group: "node",
    risk: "failovers start earlier or later than configured in vedette.yaml",
  },
  SENTINEL_QUORUM: { group: "node", risk: "failovers start too early, or not at all" },
  AGENT_DOWN: {
    group: "hosts",
    risk: "operations are blocked, and a crash of a master on this host is detected only after down-after",
  },
  SUPERVISOR_DOWN: {
    group: "supervisor",
    risk: "crashed nodes are not restarted, and failover waits for Sentinel's down-after timeout",
  },
  PROXY_DOWN: { group: "proxy", risk: "clients that use only the proxy cannot connect" },
  VIRTUAL_IP_MISSING: { group: "proxy", risk: "clients that use the virtual IP cannot connect" },
  VIRTUAL_IP_CONFLICT: { group: "proxy", risk: "connections to the virtual IP break at random" },
  PROXY_MISSING: { group: "proxy", risk: "clients that use only the proxy cannot connect" },
  AUX_SERVICE_DOWN: {
    group: "monitoring",
    risk: "metrics and alerts are missing, so the next failure may go unnoticed",
  },
  AUX_SERVICE_PORT_CONFLICT: {
    group: "monitoring",
    risk: "metrics and alerts are missing, so the next failure may go unnoticed",
  },
  AUX_SERVICE_MISSING: {
    group: "monitoring",
    risk: "metrics and alerts are missing, so the next failure may go unnoticed",
  },
  ALERTS_UNDELIVERED: { group: "monitoring", risk: "the next failure may go unnoticed" },
  KEY_COUNT_DROP: {
    group: "backups",
    risk: "keys deleted by mistake stay missing, and restoring them discards all writes since the backup",
  },
  BACKUP_FAILED: { group: "backups", risk: "a restore would have to use an older backup" },
  PRUNE_FAILED: { group: "backups", risk: "backups accumulate until there is no space for the next one" },
  ARCHIVE_BEHIND: { group: "backups", risk: "point-in-time recovery cannot restore the most recent writes" },
  ARCHIVE_GAP: { group: "backups", risk: "point-in-time recovery cannot restore a time inside the gap" },
  DRILL_FAILED: { group: "backups", risk: "a restore may fail when it is needed" },
  SCHEDULED_SWITCHOVER_FAILED: {
    group: "cluster",
    risk: "planned maintenance may stop a node that is still the master",
  },
  PAUSED: { group: "failover", risk: "if the master fails, no replica is promoted until the pause is over" },
  RESTORE_NOT_COMMITTED: {
    group: "cluster",
    risk: "the old data uses disk space, and no other restore can start",
  },
  ROTATION_UNFINISHED: { group: "cluster", risk: "anyone who knows the old password can still authenticate" },
  PASSWORD_SECRET_CHANGED: {
    group: "cluster",
    risk: "an application that reads its password from the Secret may fail to authenticate",
  },
  LEGACY_ACCESS_OPEN: {
    group: "cluster",
    risk: "the previous access settings still work; if TLS was enabled, plaintext traffic can still be intercepted",
  },
  ONE_HOST: { group: "cluster", risk: "if the host fails, the entire cluster is lost" },
  SENTINELS_COLOCATED: { group: "cluster", risk: "losing one host makes failover impossible" },
  NODES_COLOCATED: { group: "cluster", risk: "losing one host blocks writes or loses some of them" },
  FEW_SENTINELS: { group: "cluster", risk: "losing one Sentinel makes failover impossible" },
  NO_REPLICAS: {
    group: "cluster",
    risk: "if the master fails, writes fail until it restarts, and only the data on its disk survives",
  },
  EVICTION_ENABLED: { group: "memory", risk: "keys are evicted without an error when memory is full" },
  PERSISTENCE_OFF: { group: "persistence", risk: "if all processes exit, the data is lost" },
} as const satisfies Record<string, { group: HealthCheckGroup; risk: string }>;

export type FindingCode = keyof typeof STATUS_FINDINGS;

export const FINDING_CODES = Object.keys(STATUS_FINDINGS) as readonly FindingCode[];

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
