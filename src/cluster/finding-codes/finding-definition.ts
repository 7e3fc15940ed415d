/**
 * `error` affects service now, and `warning` may affect it later. `info` is a recommendation and never
 * changes an exit code.
 */
export type Severity = "error" | "warning" | "info";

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

/**
 * What the table of finding codes says about one code. `meaning` and `action` are plain sentences with
 * `code spans` and no other markup, because both the console and the reference page show them.
 */
export type FindingDefinition = {
  /** Orders findings of the same severity: the lowest rank is the most serious. Each code has its own. */
  rank: number;
  /** The severities that the checks assign, the usual one first. `meaning` says when the others apply. */
  severities: readonly [Severity, ...Severity[]];
  /** The risk of ignoring the finding. */
  risk: string;
  meaning: string;
  /** What to do. NODE stands for the node in the finding. */
  action: string;
} & (
  | { reportedBy: "status"; group: HealthCheckGroup } // also by `health`, `doctor`, the console and the metrics
  | { reportedBy: "doctor" }
);

/** The definitions of the codes that belong to one topic. */
export type FindingTopic = Record<string, FindingDefinition>;

export const RISK_NO_FAILOVER = "if the master fails, no replica is promoted, or one with less data is";
export const RISK_REDUCED_REDUNDANCY = "redundancy is reduced: the cluster tolerates one failure fewer";
export const RISK_WRITES_REFUSED = "the master does not accept writes";
