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
} from "./dashboard-model.ts";
import {
  QUORUM_STATUS_MAPPING,
  CLUSTER_MATCHER,
  REDIS_SELECTOR,
  buildKeyCountExpr,
  restrictToMaster,
  withNoneRow,
  buildRateExpr,
  ROLE_MAPPING,
  buildRoleExpr,
  SENTINEL_SELECTOR,
  SUPERVISOR_SELECTOR,
} from "./dashboard-queries.ts";

const FIRING_ALERTS_EXPR = `ALERTS{alertstate="firing", ${CLUSTER_MATCHER}}`;

const STATE_ROW: DashboardRow = {
  title: "State",
  panels: [
    createStatPanel({
      title: "Master",
      description:
        "The node that says it is master. None, or two for longer than a scrape, is an incident: `vedette status`.",
      textMode: "name",
      width: 6,
      queries: [createPanelQuery(`redis:is_master{${CLUSTER_MATCHER}} == 1`, "{{instance}}")],
    }),
    createStatPanel({
      title: "Nodes up",
      description:
        "Redis nodes that answer, of those that Prometheus asks. If fewer answer: `vedette status`.",
      textMode: "value_and_name",
      width: 5,
      queries: [
        createPanelQuery(`sum by (cluster) (redis_up${REDIS_SELECTOR} or up${REDIS_SELECTOR} * 0)`, "up"),
        createPanelQuery(`count by (cluster) (up${REDIS_SELECTOR})`, "of"),
      ],
    }),
    createStatPanel({
      title: "Replicas linked",
      description:
        "As the master counts them. With none a failover has nobody to promote; see which link is down below, then `vedette logs NODE`.",
      thresholds: [
        [null, "red"],
        [1, "green"],
      ],
      queries: [
        createPanelQuery(
          `max by (cluster) (${restrictToMaster(`redis_connected_slaves${REDIS_SELECTOR}`)})`,
          "replicas",
        ),
      ],
    }),
    createStatPanel({
      title: "Sentinel quorum",
      description:
        "Whether the Sentinels can agree on a failover. If not, nobody replaces a master that dies: bring Sentinels back with `vedette up`.",
      mapping: QUORUM_STATUS_MAPPING,
      queries: [
        createPanelQuery(
          `max by (cluster) (min without (message) (redis_sentinel_master_ckquorum_status${SENTINEL_SELECTOR}))`,
          "quorum",
        ),
      ],
    }),
    createStatPanel({
      title: "Alerts",
      description: "How many fire. `vedette alerts` tells what each means and what to do.",
      width: 2,
      thresholds: [
        [null, "green"],
        [1, "red"],
      ],
      queries: [
        createPanelQuery(
          `count by (cluster) (${FIRING_ALERTS_EXPR}) or max by (cluster) (up{${CLUSTER_MATCHER}}) * 0`,
          "firing",
        ),
      ],
    }),
    createStatPanel({
      title: "Failover",
      description:
        "Held: a person stopped failovers, so that a master that dies is not replaced. `vedette resume` lets them go on.",
      width: 3,
      mapping: { "0": { text: "ready", color: "green" }, "1": { text: "held", color: "orange" } },
      queries: [createPanelQuery(`max by (cluster) (vedette_paused${SUPERVISOR_SELECTOR})`, "failover")],
    }),
    createStateTimelinePanel({
      title: "Who is master",
      description:
        "The role of each node over time; its name is an address and tells nothing of it. Two green lines at once, or none, is an incident: `vedette history`.",
      mapping: ROLE_MAPPING,
      height: 7,
      queries: [createPanelQuery(buildRoleExpr(CLUSTER_MATCHER), "{{instance}}")],
    }),
    createTablePanel({
      title: "Firing alerts",
      description:
        "What is wrong by the rules of Prometheus, now. docs/monitoring.md has what to do for each.",
      columns: { severity: "severity", alertname: "alert", instance: "node", replica: "replica" },
      queries: [createPanelQuery(withNoneRow(FIRING_ALERTS_EXPR, "alertname", `up{${CLUSTER_MATCHER}}`))],
    }),
    createTablePanel({
      title: "Findings",
      description:
        "What is wrong by the supervisor, now. `vedette status` has each in words, and what to do.",
      columns: { severity: "severity", code: "finding", node: "node" },
      queries: [
        createPanelQuery(
          withNoneRow(
            `vedette_findings${SUPERVISOR_SELECTOR} > 0`,
            "code",
            `vedette_build_info${SUPERVISOR_SELECTOR}`,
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
      title: "Commands of clients, whole cluster",
      description:
        "Per second, without what a master sends on to its replicas. A sudden fall means that clients cannot reach their master.",
      unit: "ops",
      queries: [createPanelQuery(`cluster:redis_client_commands:rate1m{${CLUSTER_MATCHER}}`, "all nodes")],
    }),
    createTimeSeriesPanel({
      title: "Commands of clients, per node",
      description: "Writes go to the master alone; reads on one node only may overload it while others idle.",
      unit: "ops",
      queries: [createPanelQuery(`redis:client_commands:rate1m{${CLUSTER_MATCHER}}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Hit rate",
      description:
        "Lookups that found their key, without a value while nothing is looked up. Low in a cache: it is too small, or keys expire too early.",
      unit: "percentunit",
      max: 1,
      width: 8,
      queries: [
        createPanelQuery(`cluster:redis_keyspace_hits:ratio_rate5m{${CLUSTER_MATCHER}}`, "all nodes"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Network in",
      description: "Bytes that nodes receive. On a replica it is mostly the master's stream.",
      unit: "Bps",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_net_input_bytes_total", REDIS_SELECTOR), "{{instance}}"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Network out",
      description:
        "Bytes that nodes send; the master's include its replicas' stream. A plateau may be the limit of the network card.",
      unit: "Bps",
      width: 8,
      queries: [
        createPanelQuery(buildRateExpr("redis_net_output_bytes_total", REDIS_SELECTOR), "{{instance}}"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Connected clients",
      description:
        "Sentinels are among them. A number that only grows is a leak in somebody's pool: `CLIENT LIST` tells whose.",
      queries: [createPanelQuery(`redis_connected_clients${REDIS_SELECTOR}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Evicted and expired keys",
      description: "Evictions are what a cache is for. In a store they are lost data: raise `maxmemory`.",
      unit: "ops",
      queries: [
        createPanelQuery(buildRateExpr("redis_evicted_keys_total", REDIS_SELECTOR), "{{instance}} evicted"),
        createPanelQuery(buildRateExpr("redis_expired_keys_total", REDIS_SELECTOR), "{{instance}} expired"),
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
        "What data and buffers take. A replica far above its master has clients that read too slowly.",
      unit: "bytes",
      width: 8,
      queries: [createPanelQuery(`redis_memory_used_bytes${REDIS_SELECTOR}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Memory of maxmemory",
      description:
        "At 100 % keys are evicted or writes refused, as `maxmemory-policy` says: raise `maxmemory` before. Nodes without a limit have no line.",
      unit: "percentunit",
      max: 1,
      width: 8,
      queries: [createPanelQuery(`redis:memory_used:ratio{${CLUSTER_MATCHER}}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Keys per database",
      description:
        "Of the master, and how many of them have a lifetime. A fall to nothing is a FLUSHALL, or a master that started empty.",
      width: 8,
      queries: [
        createPanelQuery(restrictToMaster(buildKeyCountExpr("redis_db_keys", CLUSTER_MATCHER)), "{{db}}"),
        createPanelQuery(
          restrictToMaster(buildKeyCountExpr("redis_db_keys_expiring", CLUSTER_MATCHER)),
          "{{db}} with a lifetime",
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
  description: "The whole cluster: who is master, whether a failover could happen, and how it is used.",
  nodeVariable: null,
  rows: [
    STATE_ROW,
    CLUSTER_REPLICATION_ROW,
    TRAFFIC_ROW,
    MEMORY_ROW,
    CLUSTER_PERSISTENCE_ROW,
    FAILOVERS_AND_BACKUPS_ROW,
  ],
};
