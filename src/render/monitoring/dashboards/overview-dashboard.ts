import {
  FAILOVERS_AND_BACKUPS_ROW,
  CLUSTER_PERSISTENCE_ROW,
  CLUSTER_REPLICATION_ROW,
} from "./durability-rows.ts";
import {
  createPanelQuery,
  createTimeSeriesPanel,
  createStatPanel,
  createStateTimelinePanel,
  createTablePanel,
  type DashboardDefinition,
  type DashboardRow,
  type PanelDefinition,
} from "./dashboard-model.ts";
import {
  QUORUM_STATUS_PANEL_MAPPING,
  CLUSTER_PROMQL_MATCHER,
  REDIS_PROMQL_SELECTOR,
  buildKeyCountExpr,
  restrictPromqlToMaster,
  withPlaceholderRowIfEmpty,
  buildRateExpr,
  ROLE_PANEL_MAPPING,
  buildRoleExpr,
  SENTINEL_PROMQL_SELECTOR,
  SUPERVISOR_PROMQL_SELECTOR,
} from "./dashboard-queries.ts";
import { RESOURCE_USAGE_ROW } from "./resource-usage-row.ts";

const FIRING_ALERTS_EXPR = `ALERTS{alertstate="firing", ${CLUSTER_PROMQL_MATCHER}}`;

/** Creates a panel for one of the three availability answers. A missing result is shown as unknown. */
function createAvailabilityPanel(check: string, title: string, description: string): PanelDefinition {
  const answer = `max by (cluster) (vedette_available{job="vedette", ${CLUSTER_PROMQL_MATCHER}, check="${check}"})`;
  return createStatPanel({
    title,
    description: `${description} Unknown while the supervisor is down. Run \`vedette status\` to see the reason.`,
    width: 8,
    mapping: {
      "1": { text: "available", color: "green" },
      "0": { text: "unavailable", color: "red" },
      "-1": { text: "unknown", color: "text" },
    },
    queries: [createPanelQuery(`${answer} or -group by (cluster) (up{${CLUSTER_PROMQL_MATCHER}})`, check)],
  });
}

const STATE_ROW: DashboardRow = {
  title: "State",
  panels: [
    createAvailabilityPanel("writes", "Writes", "Whether the master accepts writes."),
    createAvailabilityPanel(
      "discovery",
      "Discovery",
      "Whether a new client can discover the master through a Sentinel.",
    ),
    createAvailabilityPanel(
      "failover",
      "Failover",
      "Whether the Sentinels would promote a replica if the master failed now.",
    ),
    createStatPanel({
      title: "Master",
      description:
        "The node that reports itself as master. No master, or two masters for longer than one scrape interval, is an incident: run `vedette status`.",
      textMode: "name",
      width: 6,
      queries: [createPanelQuery(`redis:is_master{${CLUSTER_PROMQL_MATCHER}} == 1`, "{{instance}}")],
    }),
    createStatPanel({
      title: "Nodes up",
      description:
        "Number of responding Redis nodes, out of all nodes that Prometheus scrapes. If any are missing, run `vedette status`.",
      textMode: "value_and_name",
      width: 5,
      queries: [
        createPanelQuery(
          `sum by (cluster) (redis_up${REDIS_PROMQL_SELECTOR} or up${REDIS_PROMQL_SELECTOR} * 0)`,
          "up",
        ),
        createPanelQuery(`count by (cluster) (up${REDIS_PROMQL_SELECTOR})`, "total"),
      ],
    }),
    createStatPanel({
      title: "Connected replicas",
      description:
        "Number of replicas that the master reports. With none, a failover has no replica to promote. Check below which link is down, then run `vedette logs NODE`.",
      thresholds: [
        [null, "red"],
        [1, "green"],
      ],
      queries: [
        createPanelQuery(
          `max by (cluster) (${restrictPromqlToMaster(`redis_connected_slaves${REDIS_PROMQL_SELECTOR}`)})`,
          "replicas",
        ),
      ],
    }),
    createStatPanel({
      title: "Sentinel quorum",
      description:
        "Whether enough Sentinels are reachable to authorize a failover. If not, a failed master is not replaced. Run `vedette up` to restart the Sentinels.",
      mapping: QUORUM_STATUS_PANEL_MAPPING,
      queries: [
        createPanelQuery(
          `max by (cluster) (min without (message) (redis_sentinel_master_ckquorum_status${SENTINEL_PROMQL_SELECTOR}))`,
          "quorum",
        ),
      ],
    }),
    createStatPanel({
      title: "Alerts",
      description: "Number of firing alerts. Run `vedette alerts` to see what each one means and what to do.",
      width: 2,
      thresholds: [
        [null, "green"],
        [1, "red"],
      ],
      queries: [
        createPanelQuery(
          `count by (cluster) (${FIRING_ALERTS_EXPR}) or max by (cluster) (up{${CLUSTER_PROMQL_MATCHER}}) * 0`,
          "firing",
        ),
      ],
    }),
    createStatPanel({
      title: "Failover pause",
      description:
        "Paused means that an operator has paused automatic failover, so a failed master is not replaced. Run `vedette resume` to enable it again.",
      width: 3,
      mapping: { "0": { text: "not paused", color: "green" }, "1": { text: "paused", color: "orange" } },
      queries: [
        createPanelQuery(`max by (cluster) (vedette_paused${SUPERVISOR_PROMQL_SELECTOR})`, "failover"),
      ],
    }),
    createStateTimelinePanel({
      title: "Node roles",
      description:
        "The role of each node over time. A node's name does not indicate its current role. Two masters (green) at once, or none, is an incident: run `vedette history`.",
      mapping: ROLE_PANEL_MAPPING,
      height: 7,
      queries: [createPanelQuery(buildRoleExpr(CLUSTER_PROMQL_MATCHER), "{{instance}}")],
    }),
    createTablePanel({
      title: "Firing alerts",
      description:
        "The Prometheus alerts that are currently firing. See docs/reference/alerts.md for what to do about each one.",
      columns: { severity: "severity", alertname: "alert", instance: "node", replica: "replica" },
      queries: [
        createPanelQuery(
          withPlaceholderRowIfEmpty(FIRING_ALERTS_EXPR, "alertname", `up{${CLUSTER_PROMQL_MATCHER}}`),
        ),
      ],
    }),
    createTablePanel({
      title: "Findings",
      description:
        "The problems that the supervisor currently reports. Run `vedette status` to see the details and how to fix them.",
      columns: { severity: "severity", code: "finding", node: "node" },
      queries: [
        createPanelQuery(
          withPlaceholderRowIfEmpty(
            `vedette_findings${SUPERVISOR_PROMQL_SELECTOR} > 0`,
            "code",
            `vedette_build_info${SUPERVISOR_PROMQL_SELECTOR}`,
          ),
        ),
      ],
    }),
  ],
};

const TRAFFIC_ROW: DashboardRow = {
  title: "Traffic",
  panels: [
    createTimeSeriesPanel({
      title: "Client commands (cluster total)",
      description:
        "Commands per second, excluding those that the master propagates to replicas. A sudden drop indicates that clients cannot reach the master.",
      unit: "ops",
      queries: [
        createPanelQuery(`cluster:redis_client_commands:rate1m{${CLUSTER_PROMQL_MATCHER}}`, "all nodes"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Client commands per node",
      description:
        "Only the master receives writes. If all reads also go to one node, it may be overloaded while the others are idle.",
      unit: "ops",
      queries: [createPanelQuery(`redis:client_commands:rate1m{${CLUSTER_PROMQL_MATCHER}}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Hit rate",
      description:
        "Percentage of lookups that found their key. There is no value without lookups. A low rate in a cache means that it is too small or that keys expire too early.",
      unit: "percentunit",
      max: 1,
      width: 8,
      queries: [
        createPanelQuery(`cluster:redis_keyspace_hits:ratio_rate5m{${CLUSTER_PROMQL_MATCHER}}`, "all nodes"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Network in",
      description:
        "Bytes that each node receives per second. On a replica, this is mostly the replication stream.",
      unit: "Bps",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_net_input_bytes_total", REDIS_PROMQL_SELECTOR), "{{instance}}"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Network out",
      description:
        "Bytes that each node sends per second, including the master's replication stream. A plateau may indicate that the network interface is saturated.",
      unit: "Bps",
      width: 8,
      queries: [
        createPanelQuery(
          buildRateExpr("redis_net_output_bytes_total", REDIS_PROMQL_SELECTOR),
          "{{instance}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Connected clients",
      description:
        "Includes connections from Sentinels. Steady growth indicates a connection pool leak: run `vedette top` to find the client.",
      queries: [createPanelQuery(`redis_connected_clients${REDIS_PROMQL_SELECTOR}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Evicted and expired keys",
      description:
        "Evictions are normal in a cache. In a data store, they mean data loss: increase `maxmemory`.",
      unit: "ops",
      queries: [
        createPanelQuery(
          buildRateExpr("redis_evicted_keys_total", REDIS_PROMQL_SELECTOR),
          "{{instance}} evicted",
        ),
        createPanelQuery(
          buildRateExpr("redis_expired_keys_total", REDIS_PROMQL_SELECTOR),
          "{{instance}} expired",
        ),
      ],
    }),
  ],
};

const MEMORY_ROW: DashboardRow = {
  title: "Memory and keys",
  panels: [
    createTimeSeriesPanel({
      title: "Memory",
      description:
        "Memory used for data and buffers. If a replica uses much more than the master, its clients are reading replies too slowly.",
      unit: "bytes",
      width: 8,
      queries: [createPanelQuery(`redis_memory_used_bytes${REDIS_PROMQL_SELECTOR}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Memory usage (% of maxmemory)",
      description:
        "At 100%, Redis evicts keys or rejects writes, depending on `maxmemory-policy`, so increase `maxmemory` before that. Nodes without a limit are not shown.",
      unit: "percentunit",
      max: 1,
      width: 8,
      queries: [createPanelQuery(`redis:memory_used:ratio{${CLUSTER_PROMQL_MATCHER}}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Keys per database",
      description:
        "Keys on the master, and how many of them have a TTL. A drop to zero indicates a FLUSHALL or a master that started without data.",
      width: 8,
      queries: [
        createPanelQuery(
          restrictPromqlToMaster(buildKeyCountExpr("redis_db_keys", CLUSTER_PROMQL_MATCHER)),
          "{{db}}",
        ),
        createPanelQuery(
          restrictPromqlToMaster(buildKeyCountExpr("redis_db_keys_expiring", CLUSTER_PROMQL_MATCHER)),
          "{{db}} with a TTL",
        ),
      ],
    }),
  ],
};

/** The Grafana dashboard that shows the entire cluster on one page. */
export const OVERVIEW_DASHBOARD: DashboardDefinition = {
  uid: "vedette-overview",
  title: "Redis Cluster Monitoring",
  file: "redis-cluster.json",
  description: "Cluster overview: the current master, failover readiness, and usage.",
  nodeVariable: null,
  rows: [
    STATE_ROW,
    CLUSTER_REPLICATION_ROW,
    TRAFFIC_ROW,
    MEMORY_ROW,
    RESOURCE_USAGE_ROW,
    CLUSTER_PERSISTENCE_ROW,
    FAILOVERS_AND_BACKUPS_ROW,
  ],
};
