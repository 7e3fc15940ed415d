import { buildClientHitRateExpr } from "../census-exclusion.ts";
import { buildMaxClientsExpr } from "../recording-rules.ts";
import { NODE_PERSISTENCE_ROW, NODE_REPLICATION_ROW } from "./durability-rows.ts";
import {
  createPanelQuery,
  createTimeSeriesPanel,
  createUsageGauge,
  createStatPanel,
  createStateTimelinePanel,
  type DashboardDefinition,
  type DashboardRow,
} from "./dashboard-model.ts";
import {
  buildKeyCountExpr,
  NODE_PROMQL_MATCHERS,
  REDIS_NODE_PROMQL_SELECTOR,
  buildCommandRateExpr,
  buildRateExpr,
  ROLE_PANEL_MAPPING,
  buildRoleExpr,
} from "./dashboard-queries.ts";

/** The label selector for the supervisor's metrics about the selected node. */
const SUPERVISOR_NODE_SELECTOR = '{job="vedette", cluster="$cluster", node=~"$node"}';

const STATE_ROW: DashboardRow = {
  title: "State",
  panels: [
    createStatPanel({
      title: "Role",
      description:
        "The role that the node currently reports. If it is down, run `vedette status`, then `vedette logs NODE`.",
      mapping: ROLE_PANEL_MAPPING,
      width: 5,
      queries: [createPanelQuery(buildRoleExpr(NODE_PROMQL_MATCHERS), "{{instance}}")],
    }),
    createStatPanel({
      title: "Uptime",
      description:
        "An unexpectedly low value indicates a crash. Run `vedette history` to see when and how the process exited.",
      unit: "s",
      width: 5,
      queries: [createPanelQuery(`redis_uptime_in_seconds${REDIS_NODE_PROMQL_SELECTOR}`, "{{instance}}")],
    }),
    createStatPanel({
      title: "Version",
      description:
        "The Redis version. All nodes in a cluster should run the same version. Replicas are upgraded first.",
      textMode: "name",
      queries: [createPanelQuery(`redis_instance_info${REDIS_NODE_PROMQL_SELECTOR}`, "{{redis_version}}")],
    }),
    createUsageGauge({
      title: "Memory usage (% of maxmemory)",
      description:
        "At 100%, Redis evicts keys or rejects writes, so increase `maxmemory` before that. There is no value if no limit is set.",
      queries: [createPanelQuery(`redis:memory_used:ratio{${NODE_PROMQL_MATCHERS}}`, "{{instance}}")],
    }),
    createUsageGauge({
      title: "Clients (% of maxclients)",
      description:
        "At 100%, Redis rejects new connections, including those from Sentinels. Run `vedette top NODE` to find connection leaks.",
      queries: [
        createPanelQuery(
          `max by (cluster, instance) (redis_connected_clients${REDIS_NODE_PROMQL_SELECTOR}) / ${buildMaxClientsExpr(', cluster="$cluster"')}`,
          "{{instance}}",
        ),
      ],
    }),
    createStateTimelinePanel({
      title: "Role over time",
      description:
        "Whether the node was master, replica or down. Run `vedette history` to investigate unexpected changes.",
      mapping: ROLE_PANEL_MAPPING,
      height: 4,
      queries: [createPanelQuery(buildRoleExpr(NODE_PROMQL_MATCHERS), "{{instance}}")],
    }),
  ],
};

const COMMANDS_ROW: DashboardRow = {
  title: "Commands",
  panels: [
    createTimeSeriesPanel({
      title: "Commands by type",
      description:
        "Calls per second of the ten most frequent commands. On a replica, writes come from the master, not from clients.",
      unit: "ops",
      queries: [
        createPanelQuery(
          `topk(10, ${buildCommandRateExpr("redis_commands_total", NODE_PROMQL_MATCHERS)})`,
          "{{cmd}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Time per command",
      description:
        "The ten commands with the highest average duration. Redis runs one command at a time, so a slow one delays all others. Run `vedette slowlog` to see slow commands with their arguments.",
      unit: "s",
      queries: [
        createPanelQuery(
          `topk(10, ${buildCommandRateExpr("redis_commands_duration_seconds_total", NODE_PROMQL_MATCHERS)} / (${buildCommandRateExpr("redis_commands_total", NODE_PROMQL_MATCHERS)} > 0))`,
          "{{cmd}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "CPU",
      description:
        "Usage as a percentage of one core. Redis is mostly single-threaded and is saturated near 100%. Distribute reads across replicas to reduce the load.",
      unit: "percentunit",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_cpu_user_seconds_total", REDIS_NODE_PROMQL_SELECTOR), "user"),
        createPanelQuery(buildRateExpr("redis_cpu_sys_seconds_total", REDIS_NODE_PROMQL_SELECTOR), "system"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Slow commands",
      description:
        "Number of new slow log entries (see `slowlog-log-slower-than`). Run `vedette connect NODE -- SLOWLOG GET 128` to list them.",
      width: 8,
      queries: [
        createPanelQuery(
          `clamp_min(delta(vedette_slowlog_last_id${SUPERVISOR_NODE_SELECTOR}[$__rate_interval]), 0)`,
          "new",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Slow log length",
      description:
        "The slow log keeps the last `slowlog-max-len` commands. When it is full, the oldest entries are dropped.",
      width: 8,
      queries: [createPanelQuery(`redis_slowlog_length${REDIS_NODE_PROMQL_SELECTOR}`, "entries")],
    }),
  ],
};

const USAGE_ROW: DashboardRow = {
  title: "Memory, clients and keys",
  panels: [
    createTimeSeriesPanel({
      title: "Memory",
      description:
        "Memory used by Redis, resident memory (RSS), and the limit. RSS far above used memory indicates fragmentation or a recent peak.",
      unit: "bytes",
      queries: [
        createPanelQuery(`redis_memory_used_bytes${REDIS_NODE_PROMQL_SELECTOR}`, "used"),
        createPanelQuery(`redis_memory_used_rss_bytes${REDIS_NODE_PROMQL_SELECTOR}`, "resident"),
        createPanelQuery(`redis_memory_max_bytes${REDIS_NODE_PROMQL_SELECTOR}`, "maxmemory"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Fragmentation",
      description:
        "Resident memory divided by used memory. If it is above 1.5 with a large dataset, enable `activedefrag`. Below 1, the host is swapping, which is much worse.",
      unit: "none",
      queries: [createPanelQuery(`redis_mem_fragmentation_ratio${REDIS_NODE_PROMQL_SELECTOR}`, "ratio")],
    }),
    createTimeSeriesPanel({
      title: "Clients",
      description:
        "Blocked clients are waiting in commands such as BLPOP, which is normal. Connections are rejected when `maxclients` is reached.",
      width: 8,
      queries: [
        createPanelQuery(`redis_connected_clients${REDIS_NODE_PROMQL_SELECTOR}`, "connected"),
        createPanelQuery(`redis_blocked_clients${REDIS_NODE_PROMQL_SELECTOR}`, "blocked"),
        createPanelQuery(
          `increase(redis_rejected_connections_total${REDIS_NODE_PROMQL_SELECTOR}[$__rate_interval])`,
          "rejected",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Network",
      description:
        "Bytes per second. A master's outgoing traffic includes the replication stream. A plateau may indicate that the network is saturated.",
      unit: "Bps",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_net_input_bytes_total", REDIS_NODE_PROMQL_SELECTOR), "in"),
        createPanelQuery(buildRateExpr("redis_net_output_bytes_total", REDIS_NODE_PROMQL_SELECTOR), "out"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Lookups",
      description:
        "Keyspace hits and misses. Many misses indicate that the cache is too small or that keys expire too early.",
      unit: "ops",
      width: 8,
      queries: [
        createPanelQuery(buildClientHitRateExpr(REDIS_NODE_PROMQL_SELECTOR, "$__rate_interval"), "hits"),
        createPanelQuery(buildRateExpr("redis_keyspace_misses_total", REDIS_NODE_PROMQL_SELECTOR), "misses"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Keys",
      description:
        "Keys per database, and how many of them have a TTL. If a replica differs from its master for a long time, it is not replicating.",
      queries: [
        createPanelQuery(buildKeyCountExpr("redis_db_keys", NODE_PROMQL_MATCHERS), "{{db}}"),
        createPanelQuery(
          buildKeyCountExpr("redis_db_keys_expiring", NODE_PROMQL_MATCHERS),
          "{{db}} with a TTL",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Evicted and expired keys",
      description:
        "Evictions are normal in a cache. In a data store, they mean data loss: increase `maxmemory`.",
      unit: "ops",
      queries: [
        createPanelQuery(buildRateExpr("redis_evicted_keys_total", REDIS_NODE_PROMQL_SELECTOR), "evicted"),
        createPanelQuery(buildRateExpr("redis_expired_keys_total", REDIS_NODE_PROMQL_SELECTOR), "expired"),
      ],
    }),
  ],
};

/** The Grafana dashboard for a single Redis node, regardless of its current role. */
export const NODE_DASHBOARD: DashboardDefinition = {
  uid: "vedette-node",
  title: "Redis Node",
  file: "redis-node.json",
  description: "The role, activity and resource usage of one Redis node.",
  nodeVariable: { name: "node", job: "redis", isMultiSelect: false },
  rows: [STATE_ROW, COMMANDS_ROW, USAGE_ROW, NODE_PERSISTENCE_ROW, NODE_REPLICATION_ROW],
};
