import { Document } from "yaml";
import type { AlertName } from "../../config/settings/alert-defaults.ts";

/**
 * An Alertmanager inhibition rule: while a source alert fires, its consequences send no notification.
 *
 * A source must have a shorter `for` duration than its targets.
 */
export interface InhibitRule {
  source: LabelPatterns;
  target: LabelPatterns;
  /** The labels that must have the same value in both alerts. */
  equal: readonly string[];
}

/** Maps label names to the regular expressions that their values must match. */
type LabelPatterns = Readonly<Record<string, string>>;

/** Alertmanager treats a label that both alerts lack as equal, as `namespace` outside Kubernetes. */
const SAME_CLUSTER = ["cluster", "namespace"];
const SAME_NODE = [...SAME_CLUSTER, "node"];

const matchAlerts = (...names: AlertName[]): LabelPatterns => ({ alertname: names.join("|") });

/** Matches `VedetteFindingError` for the given findings. Other findings are separate problems and still page. */
const matchFindings = (...codes: string[]): LabelPatterns => ({
  ...matchAlerts("VedetteFindingError"),
  code: codes.join("|"),
});

const NODE_FINDINGS = ["NODE_UNREACHABLE", "NODE_CRASH_LOOP", "MASTER_DOWN"];
const QUORUM_FINDINGS = ["NO_QUORUM", "NO_MASTER", "SENTINELS_UNRESPONSIVE"];
const DISK_FINDINGS = ["SAVE_FAILING", "AOF_FAILING"];

export const INHIBIT_RULES: readonly InhibitRule[] = [
  // A write outage already has the operator's attention, and its summary names the cause.
  {
    source: matchAlerts("RedisWritesFailing"),
    target: matchAlerts(
      "RedisNoMaster",
      "RedisSentinelQuorumLost",
      "RedisPersistenceFailing",
      "RedisMemoryHigh",
      "RedisMemoryFillingUp",
    ),
    equal: SAME_CLUSTER,
  },
  {
    source: matchAlerts("RedisMemoryFillingUp"),
    target: matchAlerts("RedisMemoryHigh"),
    equal: SAME_CLUSTER,
  },
  {
    source: matchAlerts("RedisWritesFailing", "RedisNoMaster"),
    target: matchAlerts(
      "RedisHostDown",
      "RedisNodeDown",
      "RedisReplicaLinkDown",
      "RedisReplicasMissing",
      "RedisReplicationLag",
      "RedisReplicaUnresponsive",
      "RedisSentinelDown",
      "RedisSentinelPeersLost",
      "RedisExporterDown",
      "VedetteSupervisorDown",
    ),
    equal: SAME_CLUSTER,
  },
  {
    source: matchAlerts("RedisWritesFailing", "RedisNoMaster"),
    target: matchFindings(
      ...NODE_FINDINGS,
      ...QUORUM_FINDINGS,
      ...DISK_FINDINGS,
      "ALL_DOWN",
      "ALL_UNREACHABLE",
      "NOT_STARTED",
      "MASTER_IS_REPLICA",
      "MASTER_FENCED",
      "CLUSTER_REPLACED",
      "TOO_FEW_REPLICAS",
      "NODE_LOADING",
      "MEMORY_HIGH",
      "TRACKING_TABLE_LARGE",
    ),
    equal: SAME_CLUSTER,
  },

  {
    source: matchAlerts("RedisWritesFailing", "RedisMainThreadBusy"),
    target: matchAlerts("RedisLatencyHigh"),
    equal: SAME_CLUSTER,
  },

  // A master at `maxclients` also rejects its exporter.
  {
    source: matchAlerts("RedisEndpointFailing"),
    target: matchAlerts("RedisNodeDown", "RedisClientsHigh", "RedisClientsRejected"),
    equal: SAME_NODE,
  },
  {
    source: matchAlerts("RedisEndpointFailing"),
    target: matchFindings("PROXY_DOWN", "VIRTUAL_IP_MISSING", "CLIENT_LIMIT_REACHED"),
    equal: SAME_CLUSTER,
  },

  {
    source: matchAlerts("RedisSentinelQuorumLost"),
    target: matchAlerts("RedisSentinelDown"),
    equal: SAME_CLUSTER,
  },
  {
    source: matchAlerts("RedisSentinelQuorumLost"),
    target: matchFindings(...QUORUM_FINDINGS),
    equal: SAME_CLUSTER,
  },
  {
    source: matchAlerts("RedisSentinelQuorumLost", "RedisSentinelDown"),
    target: matchAlerts("RedisSentinelPeersLost"),
    equal: SAME_CLUSTER,
  },

  {
    source: matchAlerts("RedisHostDown"),
    target: matchAlerts("RedisNodeDown", "RedisSentinelDown", "VedetteSupervisorDown"),
    equal: [...SAME_CLUSTER, "host"],
  },
  {
    source: matchAlerts("RedisHostDown", "RedisWritesFailing", "RedisNoMaster"),
    target: matchFindings("HOST_UNREACHABLE"),
    equal: SAME_CLUSTER,
  },

  {
    source: matchAlerts("RedisNodeDown", "RedisSentinelDown"),
    target: matchFindings(...NODE_FINDINGS, "NODE_AUTH", "CLIENT_LIMIT_REACHED"),
    equal: SAME_NODE,
  },
  {
    source: matchAlerts("RedisNodeDown"),
    target: matchAlerts("RedisReplicationLag", "RedisReplicaUnresponsive"),
    equal: SAME_NODE,
  },
  {
    source: matchAlerts("RedisNodeDown", "RedisReplicaLinkDown"),
    target: matchAlerts("RedisReplicasMissing"),
    equal: SAME_CLUSTER,
  },

  {
    source: matchAlerts("RedisPersistenceFailing"),
    target: matchFindings(...DISK_FINDINGS),
    equal: SAME_NODE,
  },
  {
    source: matchAlerts("RedisPersistenceFailing"),
    target: matchAlerts("RedisReplicaLinkDown"),
    equal: SAME_NODE,
  },

  {
    source: matchAlerts("RedisMultipleMasters"),
    target: matchFindings("TWO_MASTERS", "STALE_MASTER"),
    equal: SAME_CLUSTER,
  },

  {
    source: matchAlerts("VedetteStandbyBehind"),
    target: matchFindings("STANDBY_STOPPED"),
    equal: SAME_CLUSTER,
  },
];

/** Returns the inhibition rules in the format of `inhibit_rules` in `alertmanager.yml`. */
export function buildAlertmanagerInhibitRules() {
  const toMatchers = (patterns: LabelPatterns) =>
    Object.entries(patterns).map(([label, pattern]) => `${label}=~"${pattern}"`);
  return INHIBIT_RULES.map(({ source, target, equal }) => ({
    source_matchers: toMatchers(source),
    target_matchers: toMatchers(target),
    equal: [...equal], // A copy, because YAML would render a shared array as an alias.
  }));
}

/** Renders `inhibit-rules.yml`, for an Alertmanager that Vedette does not run. */
export function renderInhibitRules(): string {
  const doc = new Document({ inhibit_rules: buildAlertmanagerInhibitRules() });
  doc.commentBefore =
    " Generated by Vedette. Add these rules to alertmanager.yml, so that one fault pages once.";
  return doc.toString({ lineWidth: 0 });
}
