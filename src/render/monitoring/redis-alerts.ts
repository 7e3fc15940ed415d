import type { AlertName } from "../../config/settings/alert-defaults.ts";
import type { AlertTemplate } from "./alert-template.ts";
import { buildMaxClientsExpr } from "./recording-rules.ts";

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

/** The alert templates that are based on metrics from Redis nodes and Sentinels. */
export const REDIS_ALERTS: Record<Extract<AlertName, `Redis${string}`>, AlertTemplate> = {
  RedisNoMaster: {
    expr: () => '(max by (cluster) (up{job="redis"}) * 0) unless on (cluster) (redis:is_master == 1)',
    summary: "{{ $labels.cluster }} has no master: nothing can be written",
    description:
      "No node that answers says it is master. The Sentinels should have promoted one: look at `vedette status`, which tells what keeps them from it.",
  },
  RedisMultipleMasters: {
    expr: () => "cluster:redis_masters:count > 1",
    summary: "{{ $labels.cluster }} has {{ $value }} masters: writes to all but one of them will be lost",
    description:
      "More than one node says it is master, for longer than a failover takes. The Sentinels demote the old one as soon as they reach it: look at `vedette sentinel-status`.",
  },
  RedisSentinelQuorumLost: {
    // Use the best result, because one partitioned Sentinel reports NOQUORUM while the others are healthy.
    // The second condition covers the case in which no Sentinel is left to report.
    expr: ({ majority: majorityCount }) =>
      'max by (cluster) (redis_sentinel_master_ckquorum_status{job="redis-sentinel"}) == 0\n' +
      `or sum by (cluster) (redis_up{job="redis-sentinel"}) < ${majorityCount}`,
    summary: "{{ $labels.cluster }}: the Sentinels cannot agree on a failover",
    description:
      "Too few Sentinels reach each other. The master goes on, but should it die nobody may promote a replica. Bring the Sentinels back: `vedette up`.",
  },
  RedisSentinelsDisagree: {
    expr: () =>
      'count by (cluster) (count by (cluster, master_address) (redis_sentinel_master_status{job="redis-sentinel"})) > 1',
    summary: "{{ $labels.cluster }}: the Sentinels name {{ $value }} different masters",
    description:
      "Clients that ask different Sentinels write to different nodes. It is normal for a moment while the master moves; afterwards look at `vedette sentinel-status`.",
  },
  RedisPersistenceFailing: {
    expr: () =>
      'redis_rdb_last_bgsave_status{job="redis"} == 0\n' +
      'or redis_aof_last_write_status{job="redis"} == 0\n' +
      'or redis_aof_last_bgrewrite_status{job="redis"} == 0',
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} cannot write to its disk",
    description:
      "The last save, rewrite or append failed: a restart would lose what came after. A master in this state refuses writes. Look for a full disk, then at the node's log: `vedette logs NODE`.",
  },
  RedisNodeDown: {
    expr: () => `redis_up{job="redis"} == 0\nunless on (cluster, instance) ${STOPPED_NODES_EXPR}`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} does not answer",
    description:
      "Its exporter runs and cannot ask it. If it was master, a replica took over. Look at `vedette status`; the supervisor tries one that keeps ending again and again, `vedette start NODE` at once.",
  },
  RedisSentinelDown: {
    expr: () => `redis_up{job="redis-sentinel"} == 0\nunless on (cluster, instance) ${STOPPED_NODES_EXPR}`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} does not answer",
    description:
      "One Sentinel less to agree on a failover. Start it before a second one is lost: `vedette start NODE`.",
  },
  RedisExporterDown: {
    expr: () => 'up{job=~"redis|redis-sentinel"} == 0',
    summary: "the exporter of {{ $labels.instance }} ({{ $labels.cluster }}) does not answer",
    description:
      "Of that node nothing is known until its exporter is back, neither good nor bad. Look at `vedette ps`; `vedette up` starts what is missing.",
  },
  RedisReplicaLinkDown: {
    expr: () => 'redis_master_link_up{job="redis"} == 0',
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} is a replica without its master",
    description:
      "It serves old data and cannot be promoted. Its log tells why it does not sync (`vedette logs NODE`): a password, the network, a full disk, a master whose backlog is too small.",
  },
  RedisReplicasMissing: {
    expr: () =>
      '(redis_connected_slaves{job="redis"} < on (cluster) group_left () cluster:redis_replicas:desired)\n' +
      "and on (cluster, instance) redis:is_master == 1",
    summary: "the master of {{ $labels.cluster }} has {{ $value }} replicas",
    description:
      "Fewer replicas follow the master than are meant to be up. A replica that is gone has no lag that could be measured: this alert stands in for it.",
  },
  RedisReplicationLag: {
    expr: ({ threshold }) => `redis:replication_lag_bytes > ${threshold}`,
    summary:
      "{{ $labels.replica }} of {{ $labels.cluster }} is {{ $value | humanize1024 }}B behind its master",
    description:
      "Should the master die now, this much could be lost with it. Writes come faster than the network or the replica's disk takes them.",
  },
  RedisReplicaUnresponsive: {
    expr: ({ threshold }) => `redis:replication_lag_seconds > ${threshold}`,
    summary:
      "{{ $labels.replica }} of {{ $labels.cluster }} has not acknowledged for {{ $value | humanizeDuration }}",
    description:
      "It is connected and says nothing: it hangs (swap, disk, a long script), or its network drops packets.",
  },
  RedisFullResyncs: {
    expr: ({ window, threshold, replicas }) =>
      `increase(redis_replica_resyncs_full{job="redis"}[${window(900)}]) > ${threshold} * ${replicas}`,
    summary: "replicas of {{ $labels.instance }} ({{ $labels.cluster }}) copy everything again and again",
    description:
      "Replicas lose their link and find what they missed no longer in the backlog. Raise `repl-backlog-size`, and `client-output-buffer-limit replica` if the log speaks of it.",
  },
  RedisReplicaLinkFlapping: {
    expr: ({ window, threshold, replicas }) =>
      `increase(redis_replica_partial_resync_accepted{job="redis"}[${window(900)}]) > ${threshold} * ${replicas}`,
    summary: "replicas of {{ $labels.instance }} ({{ $labels.cluster }}) lose their link again and again",
    description:
      "They catch up each time, so that no look finds anything amiss; a failover in such a moment loses writes. The network or a machine fails in between: the replicas' logs have the times.",
  },
  RedisSentinelPeersLost: {
    expr: () =>
      'redis_sentinel_master_ok_sentinels{job="redis-sentinel"}\n' +
      "< on (cluster) group_left () cluster:redis_sentinels:desired",
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} sees {{ $value }} Sentinels",
    description:
      "It counts itself. Others are down, or it is cut off from them: look at `vedette sentinel-status`.",
  },
  RedisMemoryHigh: {
    expr: ({ threshold }) => `redis:memory_used:ratio > ${threshold}`,
    summary:
      "{{ $labels.instance }} of {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its memory",
    description:
      "At maxmemory it evicts keys or refuses writes, as `maxmemory-policy` says. Raise `maxmemory`, shorten lifetimes, or find what grows: `vedette info NODE`.",
  },
  RedisEvicting: {
    expr: ({ window }) => `rate(redis_evicted_keys_total{job="redis"}[${window(300)}]) > 0`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} evicts {{ $value | humanize }} keys a second",
    description:
      "Memory is full and keys go before their time. That is what a cache is for: switch this alert off for one (`monitoring.alerts.RedisEvicting: off`). In a store it is loss of data.",
  },
  RedisLowHitRate: {
    expr: ({ threshold }) =>
      `redis:keyspace_hits:ratio_rate5m < ${threshold} and redis:keyspace_lookups:rate5m > 10`,
    summary:
      "{{ $labels.instance }} of {{ $labels.cluster }} finds {{ $value | humanizePercentage }} of the keys",
    description:
      "Of a cache: it is too small, or what is looked up expires too early or was never put in. Rates below 10 lookups a second say nothing and do not count.",
  },
  RedisClientsHigh: {
    expr: ({ threshold }) =>
      `max by (cluster, instance) (redis_connected_clients{job="redis"})\n/ ${buildMaxClientsExpr()} > ${threshold}`,
    summary:
      "{{ $labels.instance }} of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its clients",
    description:
      "Near maxclients new connections are refused, the Sentinels' included. Somebody leaks connections, or pools are too large.",
  },
  RedisClientsRejected: {
    expr: ({ window }) => `increase(redis_rejected_connections_total{job="redis"}[${window(300)}]) > 0`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} refuses connections",
    description:
      "maxclients is reached. Find who holds the connections: `CLIENT LIST`. While not one is free the exporter is refused as well, and RedisNodeDown fires instead.",
  },
  RedisFailoverHappened: {
    // The supervisor's metrics distinguish failovers from planned switchovers, including those from before it
    // started. Without the supervisor, every master change counts. The counter alone is not enough: after a
    // failover before the first scrape, it starts at 1 and never increases.
    expr: ({ window, windowSeconds }) =>
      `sum by (cluster) (increase(vedette_failovers_total{job="vedette"}[${window(600)}])) > 0\n` +
      `or max by (cluster) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="failover"}) < ${windowSeconds(600)}\n` +
      `or ${buildMasterChangedExpr(window(600))}\n  unless on (cluster) up{job="vedette"} == 1`,
    summary: "{{ $labels.cluster }} has a new master that nobody asked for",
    description:
      "The old master failed and the Sentinels moved on. Nothing is to be done for the service; find out what happened: `vedette history`.",
  },
  RedisFailoverStorm: {
    // Do not use changes() on the config epoch: it counts several failovers between two scrapes as one, and
    // those are the worst case.
    expr: ({ window, threshold }) =>
      `round(sum by (cluster) (increase(vedette_failovers_total{job="vedette"}[${window(3600)}]))) >= ${threshold}`,
    summary: "the master of {{ $labels.cluster }} failed {{ $value }} times",
    description:
      "Each move costs clients a moment and may cost writes. Machines are overloaded, the network flaps, or down-after is too short for what happens here.",
  },
  RedisNodeRestarted: {
    // Do not use resets(): it misses a node that was down for longer than the query window.
    expr: ({ window, windowSeconds }) =>
      `redis_uptime_in_seconds < ${windowSeconds(300)}\n` +
      `and redis_uptime_in_seconds < max_over_time(redis_uptime_in_seconds[${window(3600)}])`,
    summary: "{{ $labels.instance }} of {{ $labels.cluster }} was restarted",
    description:
      "Its process ended and another one runs. `vedette history` tells how it ended and who started it.",
  },
};
