import type { AlertName } from "../../config/settings/alert-defaults.ts";
import { ACTIVITY_ALERTS, buildCulpritTemplate, FULL_SENTINEL_CLIENT_TEMPLATE } from "./activity-alerts.ts";
import type { AlertTemplate } from "./alert-template.ts";
import { buildAnnotationQuery } from "./annotation-query.ts";
import { MEMORY_CAUSE_TEMPLATE } from "./memory-cause.ts";
import { buildMaxClientsExpr } from "./recording-rules.ts";
import { NO_MASTER_EXPR, WRITE_FAILURE_SERIES, WRITE_FAILURE_SUMMARY } from "./write-failure-rules.ts";

/**
 * Returns the PromQL that detects a master change from Sentinel metrics: the config epoch changed, or more
 * than one master address was reported in the window.
 */
const buildMasterChangedExpr = (window: string): string =>
  `(max by (cluster) (changes(redis_sentinel_master_config_epoch{job="redis-sentinel"}[${window}])) > 0\n` +
  `  or count by (cluster) (count by (cluster, master_address) (count_over_time(redis_sentinel_master_status{job="redis-sentinel"}[${window}]))) > 1)`;

/** Selects the nodes that an operator stopped. Empty without a supervisor, which exports this metric. */
const STOPPED_NODES_EXPR =
  'label_replace(vedette_node_desired_up{job="vedette"} == 0, "instance", "$1", "node", "(.+)")';

/** Returns the PromQL for the number of failovers in a window. On plain hosts, every supervisor counts each one. */
const buildFailoverCountExpr = (window: string): string =>
  `max by (cluster) (sum by (cluster, host) (increase(vedette_failovers_total{job="vedette"}[${window}])))`;

/** Selects the plain hosts whose supervisor cannot be scraped. It relays the metrics of the host's exporters. */
const UNSCRAPED_HOSTS_EXPR = 'up{job="vedette", host!=""} == 0';

const CKQUORUM_STATUS = 'redis_sentinel_master_ckquorum_status{job="redis-sentinel"}';

/** The alert templates that are based on metrics from Redis nodes and Sentinels. */
export const REDIS_ALERTS: Record<Extract<AlertName, `Redis${string}`>, AlertTemplate> = {
  RedisWritesFailing: {
    expr: () => `group by (cluster) (${WRITE_FAILURE_SERIES})`,
    summary: WRITE_FAILURE_SUMMARY,
    description:
      "The master rejects writes or does not respond, and no failover has restored them. Run `vedette status` to see the cause and how to fix it.",
  },
  RedisEndpointFailing: {
    expr: () => 'group by (cluster, node) (vedette_endpoint_failure{job="vedette"})',
    summary:
      "Some clients of {{ $labels.cluster }} cannot write" +
      `{{ with ${buildAnnotationQuery("vedette_endpoint_failure")} }}` +
      ': {{ . | first | label "kind" }} {{ . | first | label "address" }} ' +
      '{{ if eq (. | first | label "cause") "maxclients" }}has reached maxclients' +
      FULL_SENTINEL_CLIENT_TEMPLATE +
      "{{ else }}does not serve them{{ end }}{{ end }}" +
      buildCulpritTemplate("clients", "$labels.node"),
    description:
      "The master is running, but clients cannot reach it at one of their addresses. Run `vedette status` to see which addresses fail, and why.",
  },
  RedisNoMaster: {
    expr: () => NO_MASTER_EXPR,
    summary: "{{ $labels.cluster }} has no master and does not accept writes",
    description:
      "No reachable node reports the master role, and the Sentinels have not promoted a replica. Run `vedette status` to see what prevents the failover.",
  },
  RedisMultipleMasters: {
    expr: () => 'count by (cluster) (redis_instance_info{job="redis", role="master"}) > 1',
    summary: "{{ $labels.cluster }} has {{ $value }} masters: writes to all but one of them will be lost",
    description:
      "More than one node has reported the master role for longer than a failover takes. The Sentinels demote the old master as soon as they can reach it. Run `vedette sentinel-status`.",
  },
  RedisSentinelQuorumLost: {
    // Use the best result, because one partitioned Sentinel reports NOQUORUM while the others are healthy.
    // The second condition covers the case in which no Sentinel is left to report.
    expr: ({ majority: majorityCount }) =>
      `max by (cluster) (${CKQUORUM_STATUS}) == 0\n` +
      `or (sum by (cluster) (redis:node_up{job="redis-sentinel"}) < ${majorityCount}\n` +
      `  unless on (cluster) ${CKQUORUM_STATUS} == 1)`,
    summary: "failover of {{ $labels.cluster }} is unavailable: the Sentinels have lost quorum",
    description:
      "Too few Sentinels can reach each other. The master keeps serving clients, but if it fails, the Sentinels cannot promote a replica. Run `vedette status` to see which Sentinels to start or restart.",
  },
  RedisSentinelsDisagree: {
    expr: () =>
      'count by (cluster) (count by (cluster, master_address) (redis_sentinel_master_status{job="redis-sentinel"})) > 1',
    summary: "the Sentinels of {{ $labels.cluster }} report {{ $value }} different masters",
    description:
      "Clients that query different Sentinels write to different nodes. This is normal for a short time during a master change. If it persists, run `vedette sentinel-status`.",
  },
  RedisPersistenceFailing: {
    expr: () =>
      'redis_rdb_last_bgsave_status{job="redis"} == 0\n' +
      'or redis_aof_last_write_status{job="redis"} == 0\n' +
      'or redis_aof_last_bgrewrite_status{job="redis"} == 0',
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} cannot write to disk",
    description:
      "The last RDB save, AOF rewrite or AOF write failed, so a restart would lose the data that was not persisted. A master rejects writes after a failed AOF write and, by default, after a failed RDB save, but not after a failed AOF rewrite. Check for a full disk, then run `vedette logs NODE`.",
    nodeLabel: "instance",
  },
  RedisHostDown: {
    // The lead supervisor still reaches the Sentinel if only the host's supervisor is down.
    expr: () =>
      `group by (cluster, host) (${UNSCRAPED_HOSTS_EXPR}\n` +
      'and on (cluster, host) redis:node_up{job="redis-sentinel"} == 0)',
    summary: "host {{ $labels.host }} of {{ $labels.cluster }} is not responding",
    description:
      "The host is down or cut off from the network. If it ran the master, a replica should have been promoted. Run `vedette status`, and bring the host back or replace it before a second host fails.",
  },
  RedisNodeDown: {
    expr: () => `redis:node_up{job="redis"} == 0\nunless on (cluster, instance) ${STOPPED_NODES_EXPR}`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} is not responding",
    description:
      "The node is down, frozen or unreachable. If the node was the master, a replica should have been promoted. Run `vedette status`. The supervisor keeps trying to restart a node that exits repeatedly; run `vedette start NODE` to retry immediately.",
    nodeLabel: "instance",
  },
  RedisSentinelDown: {
    expr: () =>
      `redis:node_up{job="redis-sentinel"} == 0\nunless on (cluster, instance) ${STOPPED_NODES_EXPR}`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} is not responding",
    description:
      "One fewer Sentinel is available for the failover quorum. Run `vedette status` and follow its advice before a second Sentinel fails.",
    nodeLabel: "instance",
  },
  RedisExporterDown: {
    expr: () =>
      'up{job=~"redis|redis-sentinel"} == 0 unless on (cluster, instance) redis:node_up == 0\n' +
      `unless on (cluster, host) ${UNSCRAPED_HOSTS_EXPR}`,
    summary: "the exporter of {{ $labels.instance }} ({{ $labels.cluster }}) is not responding",
    description:
      "The node's metrics are missing until its exporter is back. Check `vedette status`, and run `vedette up` to start the missing processes.",
  },
  RedisReplicaLinkDown: {
    expr: () => 'redis_master_link_up{job="redis"} == 0',
    summary: "replica {{ $labels.instance }} of {{ $labels.cluster }} is disconnected from its master",
    description:
      "The replica serves stale data and cannot be promoted. Run `vedette logs NODE` to see why it does not sync. Common causes are a wrong password, a network problem, a full disk, or a replication backlog on the master that is too small.",
    nodeLabel: "instance",
  },
  RedisReplicasMissing: {
    expr: () =>
      '(redis_connected_slaves{job="redis"} < on (cluster) group_left () cluster:redis_replicas:desired)\n' +
      "and on (cluster, instance) redis:is_master == 1",
    summary: "the master of {{ $labels.cluster }} has only {{ $value }} connected replicas",
    description:
      "Fewer replicas are connected to the master than should be running. A disconnected replica has no measurable lag, so this alert fires instead of the replication lag alert.",
  },
  RedisReplicationLag: {
    expr: ({ threshold }) => `redis:replication_lag_bytes > ${threshold}`,
    summary:
      "{{ $labels.replica }} of {{ $labels.cluster }} is {{ $value | humanize1024 }}B behind its master",
    description:
      "If the master fails now, this much data could be lost. Writes arrive faster than the network or the replica's disk can handle them.",
    nodeLabel: "replica",
  },
  RedisReplicaUnresponsive: {
    expr: ({ threshold }) => `redis:replication_lag_seconds > ${threshold}`,
    summary:
      "{{ $labels.replica }} of {{ $labels.cluster }} has not acknowledged replication for {{ $value | humanizeDuration }}",
    description:
      "The replica is connected but sends no acknowledgments. Either it is blocked (swapping, a slow disk, a long-running script) or the network is dropping packets.",
    nodeLabel: "replica",
  },
  RedisFullResyncs: {
    expr: ({ window, threshold, replicas }) =>
      `increase(redis_replica_resyncs_full{job="redis"}[${window(900)}]) > ${threshold} * ${replicas}\n` +
      // Each start of the master, as in a restore, resets the counter and resyncs every replica once.
      `and redis_replica_resyncs_full{job="redis"} > ${threshold} * ${replicas}`,
    summary: "replicas of {{ $labels.instance }} ({{ $labels.cluster }}) repeatedly need a full resync",
    description:
      "Replicas lose their connection to the master, and the writes they missed are no longer in the replication backlog. Increase `repl-backlog-size`. If the log mentions the output buffer limit, also increase `client-output-buffer-limit replica`.",
  },
  RedisReplicaLinkFlapping: {
    expr: ({ window, threshold, replicas }) =>
      `increase(redis_replica_partial_resync_accepted{job="redis"}[${window(900)}]) > ${threshold} * ${replicas}\n` +
      // A switchover and a rolling restart also cause partial resyncs.
      `unless on (cluster) resets(redis_uptime_in_seconds{job="redis"}[${window(900)}]) > 0`,
    summary:
      "replicas of {{ $labels.instance }} ({{ $labels.cluster }}) repeatedly lose their replication link",
    description:
      "The replicas catch up each time, so status checks show no problem, but a failover during a disconnect loses writes. The network or a host is failing intermittently. The replicas' logs show when the link was lost.",
  },
  RedisSentinelPeersLost: {
    expr: () =>
      'redis_sentinel_master_ok_sentinels{job="redis-sentinel"}\n' +
      "< on (cluster) group_left () cluster:redis_sentinels:desired",
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} can reach only {{ $value }} Sentinels",
    description:
      "The count includes this Sentinel. The other Sentinels are down, or this one cannot reach them. Run `vedette sentinel-status`.",
  },
  RedisMemoryHigh: {
    expr: ({ threshold }) => `redis:memory_used:ratio > ${threshold}`,
    summary: `{{ $labels.instance }} of {{ $labels.cluster }} is using {{ $value | humanizePercentage }} of maxmemory${MEMORY_CAUSE_TEMPLATE}`,
    description:
      "At maxmemory, the node evicts keys or rejects writes, depending on `maxmemory-policy`. Run `vedette top` to see what uses the memory, and what to do.",
  },
  RedisMemoryFillingUp: {
    // Without the node's label, a failover does not page again.
    expr: ({ threshold }) =>
      `min by (cluster) (vedette_memory_until_full_seconds{job="vedette"}) < ${threshold}`,
    summary: `the memory of {{ $labels.cluster }} will be full in {{ $value | humanizeDuration }}${MEMORY_CAUSE_TEMPLATE}`,
    description:
      "The master's memory grows steadily. At maxmemory, it evicts keys or rejects writes, depending on `maxmemory-policy`. Run `vedette top` to see what grows, and what to do.",
  },
  RedisEvicting: {
    expr: ({ window }) => `rate(redis_evicted_keys_total{job="redis"}[${window(300)}]) > 0`,
    summary: `{{ $labels.instance }} of {{ $labels.cluster }} is evicting {{ $value | humanize }} keys per second${MEMORY_CAUSE_TEMPLATE}`,
    description:
      "The node has reached maxmemory and is evicting keys. For a data store, this is data loss: run `vedette top` to see what uses the memory. For a cache, it is expected: set `profile: cache`, which disables this alert.",
  },
  RedisLowHitRate: {
    expr: ({ threshold }) =>
      `redis:keyspace_hits:ratio_rate5m < ${threshold} and redis:keyspace_lookups:rate5m > 10\n` +
      'unless on (cluster, instance) redis_instance_info{maxmemory_policy="noeviction"}',
    summary:
      "{{ $labels.instance }} of {{ $labels.cluster }} has a hit rate of {{ $value | humanizePercentage }}",
    description:
      "The cache is too small, or the requested keys expire too early or were never stored. The alert is ignored at 10 or fewer lookups per second, and on a node that never evicts keys, as with `profile: store`.",
  },
  ...ACTIVITY_ALERTS,
  RedisClientsHigh: {
    expr: ({ threshold }) =>
      `max by (cluster, instance) (redis_connected_clients{job="redis"})\n/ ${buildMaxClientsExpr()} > ${threshold}`,
    summary:
      "{{ $labels.instance }} of {{ $labels.cluster }} is using {{ $value | humanizePercentage }} of maxclients" +
      buildCulpritTemplate("clients", "$labels.instance"),
    description:
      "At maxclients, the node rejects new connections, including those from Sentinels. A client may be leaking connections, or connection pools may be too large.",
    nodeLabel: "instance",
  },
  RedisClientsRejected: {
    expr: ({ window }) => `increase(redis_rejected_connections_total{job="redis"}[${window(300)}]) > 0`,
    summary:
      "{{ $labels.instance }} of {{ $labels.cluster }} has recently rejected connections" +
      buildCulpritTemplate("clients", "$labels.instance"),
    description:
      "The node has reached maxclients. Run `vedette status` to see which clients hold the connections. While no connection slot is free, the exporter is also rejected, and the supervisor reports CLIENT_LIMIT_REACHED instead.",
    nodeLabel: "instance",
  },
  RedisFailoverHappened: {
    // The supervisor's metrics distinguish failovers from planned switchovers, including those from before it
    // started. Without the supervisor, every master change counts. The counter alone is not enough: after a
    // failover before the first scrape, it starts at 1 and never increases.
    expr: ({ window, windowSeconds }) =>
      `${buildFailoverCountExpr(window(600))} > 0\n` +
      `or max by (cluster) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="failover"}) < ${windowSeconds(600)}\n` +
      `or ${buildMasterChangedExpr(window(600))}\n  unless on (cluster) up{job="vedette"} == 1`,
    summary: "{{ $labels.cluster }} had an unplanned failover",
    description:
      "The previous master failed and the Sentinels promoted a replica. No action is needed to restore service. Run `vedette history` to find the cause.",
  },
  RedisFailoverStorm: {
    // Do not use changes() on the config epoch: it counts several failovers between two scrapes as one, and
    // those are the worst case.
    expr: ({ window, threshold }) => `round(${buildFailoverCountExpr(window(3600))}) >= ${threshold}`,
    summary: "{{ $labels.cluster }} has failed over {{ $value }} times",
    description:
      "Each failover briefly interrupts clients and can lose writes. The hosts may be overloaded, the network may be unstable, or the Sentinel down-after timeout may be too short for this environment.",
  },
  RedisNodeRestarted: {
    // Do not use resets(): it misses a node that was down for longer than the query window.
    expr: ({ window, windowSeconds }) =>
      `redis_uptime_in_seconds < ${windowSeconds(300)}\n` +
      `and redis_uptime_in_seconds < max_over_time(redis_uptime_in_seconds[${window(3600)}])`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} was restarted",
    description:
      "The node's process exited and was started again. Run `vedette history` to see why it exited and what started it.",
  },
};
