import { createPromqlRangeWindows, getScrapeTimeoutMs } from "./rule-timing.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import { buildClientHitRateExpr, buildClientHitsExpr, CLIENT_HITS_SERIES } from "./census-exclusion.ts";
import { buildCommandsRegex, REPLICA_BACKGROUND_COMMANDS } from "./write-commands.ts";
import { buildStandbyRecordingRules } from "./standby-rules.ts";
import { buildWriteFailureExpr, WRITE_FAILURE_SERIES } from "./write-failure-rules.ts";

/** A Prometheus recording rule, which precomputes a series for alerts and dashboards. */
export interface RecordingRule {
  record: string;
  expr: string;
  /** Describes the series and its unit in docs/reference/metrics.md. */
  help: string;
}

const JOBS = { redis: "redis", sentinel: "redis-sentinel" } as const;

/**
 * Returns the PromQL for the number of nodes of a kind that should be running. Without the supervisor's
 * metric, it counts `up` series, because every configured node has an exporter. When the lead supervisor changes,
 * two supervisors can report a node for one scrape.
 */
function buildDesiredCountExpr(kind: keyof typeof JOBS): string {
  return (
    `(sum by (cluster) (max by (cluster, node) (vedette_node_desired_up{job="vedette", kind="${kind}"}))\n` +
    `  or count by (cluster) (up{job="${JOBS[kind]}"}))`
  );
}

/**
 * Returns the PromQL for whether a node or Sentinel responds.
 *
 * A failed scrape does not prove that the exporter is down: with TLS, the exporter waits 10 s for the handshake
 * with a frozen node, regardless of `-connection-timeout`. The supervisor then decides. Without the supervisor,
 * a scrape that timed out counts against the node, and one that was refused leaves the state unknown.
 *
 * A node at `maxclients` rejects its exporter, but is not down.
 */
function buildNodeUpExpr(monitoring: MonitoringSettings): string {
  const jobs = '{job=~"redis|redis-sentinel"}';
  const timeoutSeconds = Math.round(0.9 * getScrapeTimeoutMs(monitoring)) / 1000;
  return (
    `(redis_up${jobs} == 0) + on (cluster, instance) group_left ()\n` +
    '  max by (cluster, instance) (label_replace(vedette_node_full{job="vedette"}, "instance", "$1", "node", "(.+)"))\n' +
    `or redis_up${jobs}\n` +
    `or (up${jobs} == 0) + on (cluster, instance) group_left ()\n` +
    '  max by (cluster, instance) (label_replace(vedette_node_up{job="vedette"}, "instance", "$1", "node", "(.+)"))\n' +
    `or (up${jobs} == 0 and scrape_duration_seconds${jobs} > ${timeoutSeconds})`
  );
}

/** Returns the Prometheus recording rules in dependency order. */
export function buildRecordingRules(monitoring: MonitoringSettings): RecordingRule[] {
  const { window } = createPromqlRangeWindows(monitoring);
  const hits = buildClientHitRateExpr('{job="redis"}', window(300));
  const misses = `rate(redis_keyspace_misses_total{job="redis"}[${window(300)}])`;
  return [
    {
      record: "redis:is_master",
      expr:
        'max by (cluster, instance) (redis_instance_info{job="redis", role="master"})\n' +
        'or max by (cluster, instance) (redis_instance_info{job="redis", role="slave"}) * 0',
      help: "1 if the node reports the master role, 0 if it reports the replica role. Absent if the node is unreachable.",
    },
    {
      record: "redis:node_up",
      expr: buildNodeUpExpr(monitoring),
      help: "1 if a data node or Sentinel responds, 0 if it does not. Absent if both its exporter and the supervisor are down.",
    },
    ...buildStandbyRecordingRules(window),
    {
      record: WRITE_FAILURE_SERIES,
      expr: buildWriteFailureExpr(window),
      help: "1 while writes fail, with the labels `node` and `cause`; absent otherwise. Based on the supervisor's write probe, or on the exporters' metrics if the probe has no result.",
    },
    {
      record: "cluster:redis_masters:count",
      expr: "sum by (cluster) (redis:is_master)",
      help: "Number of nodes that report the master role. Normally 1; can be 2 for one scrape during a master change.",
    },
    {
      record: "cluster:redis_replicas:desired",
      expr: `${buildDesiredCountExpr("redis")} - 1`,
      help: "Number of replicas that should be running. Excludes replicas that were stopped on request, if the supervisor's metrics are available.",
    },
    {
      record: "cluster:redis_sentinels:desired",
      expr: buildDesiredCountExpr("sentinel"),
      help: "Number of Sentinels that should be running. Excludes Sentinels that were stopped on request, if the supervisor's metrics are available.",
    },
    {
      record: "redis:replication_lag_bytes",
      expr:
        'clamp_min(redis_master_repl_offset{job="redis"} - on (cluster, instance) group_right ()\n' +
        '  redis_connected_slave_offset_bytes{job="redis"}, 0)',
      help: "Bytes by which a replica (label `replica`) lags behind its master (label `instance`). Both offsets come from the same scrape of the master. Absent if the replica's link is down.",
    },
    {
      record: "redis:replication_lag_seconds",
      expr: 'redis_connected_slave_lag_seconds{job="redis"}',
      help: "Seconds since a replica last acknowledged its replication offset to the master. A healthy replica does so every second.",
    },
    {
      record: "redis:memory_used:ratio",
      expr: 'redis_memory_used_bytes{job="redis"} / (redis_memory_max_bytes{job="redis"} > 0)',
      help: "Used memory as a fraction of maxmemory, from 0 to 1. Absent if maxmemory is not set.",
    },
    {
      record: CLIENT_HITS_SERIES,
      expr: buildClientHitsExpr(),
      help: "Key lookups that found the key, without those of the key census.",
    },
    {
      record: "redis:keyspace_lookups:rate5m",
      expr: `${hits} + ${misses}`,
      help: "Key lookups per second by read commands.",
    },
    {
      record: "redis:keyspace_hits:ratio_rate5m",
      expr: `${hits} / (redis:keyspace_lookups:rate5m > 0)`,
      help: "Fraction of key lookups that found the key, from 0 to 1. Absent while there are no lookups.",
    },
    {
      record: "cluster:redis_keyspace_hits:ratio_rate5m",
      expr: `sum by (cluster) (${hits}) / (sum by (cluster) (redis:keyspace_lookups:rate5m) > 0)`,
      help: "Fraction of key lookups that found the key, across all nodes of a cluster.",
    },
    {
      record: "redis:client_commands:rate1m",
      expr:
        `(rate(redis_commands_processed_total{job="redis"}[${window(60)}]) and on (cluster, instance) redis:is_master == 1)\n` +
        `or (sum by (cluster, instance, job) (rate(redis_commands_total{job="redis", cmd!~"${buildCommandsRegex(REPLICA_BACKGROUND_COMMANDS)}"}[${window(60)}]))\n` +
        "  and on (cluster, instance) redis:is_master == 0)",
      help: "Commands per second that clients sent to a node. On a replica, replicated commands and those of the key census are excluded.",
    },
    {
      record: "cluster:redis_client_commands:rate1m",
      expr: "sum by (cluster) (redis:client_commands:rate1m)",
      help: "Client commands per second across all nodes of a cluster. Each write is counted once.",
    },
  ];
}

/**
 * Returns the PromQL for each Redis node's `maxclients`. The exporter reads it with `CONFIG`, which its ACL
 * user is denied because that reveals passwords. The supervisor therefore also exports it, from `INFO`.
 *
 * @param filter additional label matchers for both metrics, with a leading comma
 */
export function buildMaxClientsExpr(filter = ""): string {
  const fromSupervisor = `label_replace(vedette_max_clients{job="vedette"${filter}}, "instance", "$1", "node", "(.+)")`;
  return `max by (cluster, instance) (redis_config_maxclients{job="redis"${filter}} or ${fromSupervisor})`;
}
