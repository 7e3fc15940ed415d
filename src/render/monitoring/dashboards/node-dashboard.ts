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
  NODE_MATCHERS,
  REDIS_NODE_SELECTOR,
  buildRateExpr,
  ROLE_MAPPING,
  buildRoleExpr,
} from "./dashboard-queries.ts";

/** The label selector for the supervisor's metrics about the selected node. */
const SUPERVISOR_NODE_SELECTOR = '{job="vedette", cluster="$cluster", node=~"$node"}';

const STATE_ROW: DashboardRow = {
  title: "State",
  panels: [
    createStatPanel({
      title: "Role",
      description: "What the node says it is, now. Down: `vedette status`, then `vedette logs NODE`.",
      mapping: ROLE_MAPPING,
      width: 5,
      queries: [createPanelQuery(buildRoleExpr(NODE_MATCHERS), "{{instance}}")],
    }),
    createStatPanel({
      title: "Uptime",
      description:
        "A low value that nobody caused tells of a crash: `vedette history` has when the node ended, and how.",
      unit: "s",
      width: 5,
      queries: [createPanelQuery(`redis_uptime_in_seconds${REDIS_NODE_SELECTOR}`, "{{instance}}")],
    }),
    createStatPanel({
      title: "Version",
      description: "Of Redis. Nodes of one cluster should have the same; replicas are upgraded first.",
      textMode: "name",
      queries: [createPanelQuery(`redis_instance_info${REDIS_NODE_SELECTOR}`, "{{redis_version}}")],
    }),
    createUsageGauge({
      title: "Memory of maxmemory",
      description:
        "At 100 % keys are evicted or writes refused: raise `maxmemory` before. Without a limit it has no value.",
      queries: [createPanelQuery(`redis:memory_used:ratio{${NODE_MATCHERS}}`, "{{instance}}")],
    }),
    createUsageGauge({
      title: "Clients of maxclients",
      description: "At 100 % connections are refused, those of Sentinels too. Find who leaks: `CLIENT LIST`.",
      queries: [
        createPanelQuery(
          `max by (cluster, instance) (redis_connected_clients${REDIS_NODE_SELECTOR}) / ${buildMaxClientsExpr(', cluster="$cluster"')}`,
          "{{instance}}",
        ),
      ],
    }),
    createStateTimelinePanel({
      title: "Role over time",
      description: "Master, replica or down. Changes that nobody asked for are in `vedette history`.",
      mapping: ROLE_MAPPING,
      height: 4,
      queries: [createPanelQuery(buildRoleExpr(NODE_MATCHERS), "{{instance}}")],
    }),
  ],
};

const COMMANDS_ROW: DashboardRow = {
  title: "Commands",
  panels: [
    createTimeSeriesPanel({
      title: "Commands by type",
      description:
        "The ten most frequent ones, per second. On a replica writes come from its master, not from clients.",
      unit: "ops",
      queries: [
        createPanelQuery(
          `topk(10, ${buildRateExpr("redis_commands_total", REDIS_NODE_SELECTOR)})`,
          "{{cmd}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Time per command",
      description:
        "The ten slowest on average. Redis runs one at a time, so a slow one holds up all others: `vedette slowlog` shows it with its arguments.",
      unit: "s",
      queries: [
        createPanelQuery(
          `topk(10, ${buildRateExpr("redis_commands_duration_seconds_total", REDIS_NODE_SELECTOR)} / (${buildRateExpr("redis_commands_total", REDIS_NODE_SELECTOR)} > 0))`,
          "{{cmd}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "CPU",
      description: "Of one core: Redis works mostly on one, and near 100 % it can do no more. Spread reads.",
      unit: "percentunit",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_cpu_user_seconds_total", REDIS_NODE_SELECTOR), "user"),
        createPanelQuery(buildRateExpr("redis_cpu_sys_seconds_total", REDIS_NODE_SELECTOR), "system"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Slow commands",
      description:
        "How many new ones the slow log got (`slowlog-log-slower-than`). `vedette slowlog` shows which they were.",
      width: 8,
      queries: [
        createPanelQuery(
          `clamp_min(delta(vedette_slowlog_last_id${SUPERVISOR_NODE_SELECTOR}[$__rate_interval]), 0)`,
          "new",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Length of the slow log",
      description: "It keeps the last `slowlog-max-len` commands; when it is full, older ones are gone.",
      width: 8,
      queries: [createPanelQuery(`redis_slowlog_length${REDIS_NODE_SELECTOR}`, "entries")],
    }),
  ],
};

const USAGE_ROW: DashboardRow = {
  title: "Memory, clients and keys",
  panels: [
    createTimeSeriesPanel({
      title: "Memory",
      description:
        "What Redis uses, what the machine gives for it (resident), and the limit. Resident far above used is fragmentation or a recent peak.",
      unit: "bytes",
      queries: [
        createPanelQuery(`redis_memory_used_bytes${REDIS_NODE_SELECTOR}`, "used"),
        createPanelQuery(`redis_memory_used_rss_bytes${REDIS_NODE_SELECTOR}`, "resident"),
        createPanelQuery(`redis_memory_max_bytes${REDIS_NODE_SELECTOR}`, "maxmemory"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Fragmentation",
      description:
        "Resident by used memory. Above 1.5 with much data, turn on `activedefrag`; below 1 the machine swaps, which is far worse.",
      unit: "none",
      queries: [createPanelQuery(`redis_mem_fragmentation_ratio${REDIS_NODE_SELECTOR}`, "ratio")],
    }),
    createTimeSeriesPanel({
      title: "Clients",
      description:
        "Blocked ones wait in commands such as BLPOP, as they should. Refused ones found `maxclients` reached.",
      width: 8,
      queries: [
        createPanelQuery(`redis_connected_clients${REDIS_NODE_SELECTOR}`, "connected"),
        createPanelQuery(`redis_blocked_clients${REDIS_NODE_SELECTOR}`, "blocked"),
        createPanelQuery(
          `increase(redis_rejected_connections_total${REDIS_NODE_SELECTOR}[$__rate_interval])`,
          "refused",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Network",
      description:
        "Bytes per second. What goes out of a master includes its replicas' stream; a plateau may be the network's limit.",
      unit: "Bps",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_net_input_bytes_total", REDIS_NODE_SELECTOR), "in"),
        createPanelQuery(buildRateExpr("redis_net_output_bytes_total", REDIS_NODE_SELECTOR), "out"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Lookups",
      description:
        "Reads that found their key, and that did not. Many that did not: a cache that is too small, or keys that expire too early.",
      unit: "ops",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_keyspace_hits_total", REDIS_NODE_SELECTOR), "found"),
        createPanelQuery(buildRateExpr("redis_keyspace_misses_total", REDIS_NODE_SELECTOR), "not found"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Keys",
      description:
        "Per database, and how many of them have a lifetime. A replica that differs from its master for long does not follow it.",
      queries: [
        createPanelQuery(buildKeyCountExpr("redis_db_keys", NODE_MATCHERS), "{{db}}"),
        createPanelQuery(
          buildKeyCountExpr("redis_db_keys_expiring", NODE_MATCHERS),
          "{{db}} with a lifetime",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Evicted and expired keys",
      description: "Evictions are what a cache is for. In a store they are lost data: raise `maxmemory`.",
      unit: "ops",
      queries: [
        createPanelQuery(buildRateExpr("redis_evicted_keys_total", REDIS_NODE_SELECTOR), "evicted"),
        createPanelQuery(buildRateExpr("redis_expired_keys_total", REDIS_NODE_SELECTOR), "expired"),
      ],
    }),
  ],
};

/** The Grafana dashboard for a single Redis node, regardless of its current role. */
export const NODE_DASHBOARD: DashboardDefinition = {
  uid: "vedette-node",
  title: "Redis Node",
  file: "redis-node.json",
  description: "One Redis node: its role, what it does and what it has.",
  nodeVariable: { job: "redis", isMultiSelect: false },
  rows: [STATE_ROW, COMMANDS_ROW, USAGE_ROW, NODE_PERSISTENCE_ROW, NODE_REPLICATION_ROW],
};
