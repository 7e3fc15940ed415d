import {
  createPanelQuery,
  createTimeSeriesPanel,
  createStatPanel,
  createStateTimelinePanel,
  type PanelDefinition,
  type DashboardRow,
} from "./dashboard-model.ts";
import {
  buildAofStatusExpr,
  CLUSTER_PROMQL_MATCHER,
  REDIS_PROMQL_SELECTOR,
  NODE_PROMQL_MATCHERS,
  REDIS_NODE_PROMQL_SELECTOR,
  restrictPromqlToMaster,
  SAVE_STATUS_PANEL_MAPPING,
  SUPERVISOR_PROMQL_SELECTOR,
} from "./dashboard-queries.ts";

/** Dashboard rows about data durability, for the entire cluster and for a single node. */

export const CLUSTER_REPLICATION_ROW: DashboardRow = {
  title: "Replication",
  panels: [
    createTimeSeriesPanel({
      title: "Replication lag in bytes",
      description:
        "How far each replica is behind the master. This data is lost if the master fails now. Growing lag means that the network or the replica's disk is too slow.",
      unit: "bytes",
      queries: [createPanelQuery(`redis:replication_lag_bytes{${CLUSTER_PROMQL_MATCHER}}`, "{{replica}}")],
    }),
    createTimeSeriesPanel({
      title: "Replication lag in seconds",
      description:
        "Time since each replica last acknowledged its offset, which it does every second. A higher value means that the replica is stalled: check its host.",
      unit: "s",
      queries: [createPanelQuery(`redis:replication_lag_seconds{${CLUSTER_PROMQL_MATCHER}}`, "{{replica}}")],
    }),
    createTimeSeriesPanel({
      title: "Replication backlog",
      description:
        "The master's buffer of recent writes. A replica that missed no more than this can catch up without a full resync. Increase `repl-backlog-size` if full resyncs occur.",
      unit: "bytes",
      queries: [
        createPanelQuery(
          restrictPromqlToMaster(`redis_replication_backlog_bytes${REDIS_PROMQL_SELECTOR}`),
          "{{instance}} size",
        ),
        createPanelQuery(
          restrictPromqlToMaster(`redis_repl_backlog_history_bytes${REDIS_PROMQL_SELECTOR}`),
          "{{instance}} used",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Resyncs",
      description:
        "Full resyncs use memory, disk and network bandwidth. If they occur repeatedly, the backlog is too small. Partial resyncs are cheap.",
      queries: [
        createPanelQuery(
          `increase(redis_replica_resyncs_full${REDIS_PROMQL_SELECTOR}[$__rate_interval])`,
          "{{instance}} full",
        ),
        createPanelQuery(
          `increase(redis_replica_partial_resync_accepted${REDIS_PROMQL_SELECTOR}[$__rate_interval])`,
          "{{instance}} partial",
        ),
      ],
    }),
  ],
};

export const CLUSTER_PERSISTENCE_ROW: DashboardRow = {
  title: "Persistence",
  panels: [
    createSaveStatusPanel(REDIS_PROMQL_SELECTOR, 8, { rdb: "{{instance}} RDB", aof: "{{instance}} AOF" }),
    ...createUnsavedDataPanels(REDIS_PROMQL_SELECTOR, 6, { age: "{{instance}}", changes: "{{instance}}" }),
  ],
};

/** The age of the last successful backup in seconds, or -1 if there is none. */
const BACKUP_AGE_EXPR =
  `(time() - max by (cluster) (vedette_backup_last_success_timestamp_seconds${SUPERVISOR_PROMQL_SELECTOR}))` +
  ` or max by (cluster) (vedette_build_info${SUPERVISOR_PROMQL_SELECTOR}) * 0 - 1`;

/**
 * Returns the PromQL for a histogram's mean. Unlike a quantile, it is exact even with very few master
 * changes.
 */
const buildMeanExpr = (metric: string) =>
  `sum by (cluster, phase) (${metric}_sum${SUPERVISOR_PROMQL_SELECTOR}) / (sum by (cluster, phase) (${metric}_count${SUPERVISOR_PROMQL_SELECTOR}) > 0)`;

const buildP95Expr = (metric: string) =>
  `histogram_quantile(0.95, sum by (cluster, phase, le) (${metric}_bucket${SUPERVISOR_PROMQL_SELECTOR})` +
  ` and on (cluster, phase) sum by (cluster, phase) (${metric}_count${SUPERVISOR_PROMQL_SELECTOR}) > 0)`;

export const FAILOVERS_AND_BACKUPS_ROW: DashboardRow = {
  title: "Master changes and backups",
  panels: [
    createStatPanel({
      title: "Master changes",
      description:
        "Unplanned failovers and planned switchovers since the supervisor started. Run `vedette history` for details.",
      textMode: "value_and_name",
      height: 8,
      queries: [
        createPanelQuery(
          `max by (cluster) (vedette_failovers_total${SUPERVISOR_PROMQL_SELECTOR})`,
          "failovers",
        ),
        createPanelQuery(
          `max by (cluster) (vedette_switchovers_total${SUPERVISOR_PROMQL_SELECTOR})`,
          "switchovers",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Failover duration",
      description:
        "Time from the failure to each phase, across all failovers since the supervisor started. If it increases, see docs/concepts/how-it-works.md for the steps of a failover.",
      unit: "s",
      width: 8,
      queries: [
        createPanelQuery(buildMeanExpr("vedette_failover_duration_seconds"), "{{phase}}, mean"),
        createPanelQuery(buildP95Expr("vedette_failover_duration_seconds"), "{{phase}}, p95"),
      ],
      noDataText: "no failover since the supervisor started",
    }),
    createTimeSeriesPanel({
      title: "Switchover write pause",
      description:
        "How long writes were paused, across all switchovers since the supervisor started. A long pause usually means a lagging replica: check the replication lag.",
      unit: "s",
      width: 8,
      queries: [
        createPanelQuery(buildMeanExpr("vedette_switchover_pause_seconds"), "mean"),
        createPanelQuery(buildP95Expr("vedette_switchover_pause_seconds"), "p95"),
      ],
      noDataText: "no switchover since the supervisor started",
    }),
    createStatPanel({
      title: "Age of the last backup",
      description: "Age of the newest backup that passed verification. Run `vedette backup` to create one.",
      unit: "s",
      height: 8,
      mapping: { "-1": { text: "none yet", color: "orange" } },
      queries: [createPanelQuery(BACKUP_AGE_EXPR, "backup")],
    }),
  ],
};

export const NODE_PERSISTENCE_ROW: DashboardRow = {
  title: "Persistence",
  panels: [
    createSaveStatusPanel(REDIS_NODE_PROMQL_SELECTOR, 6, { rdb: "RDB", aof: "append-only file" }),
    createTimeSeriesPanel({
      title: "Last fork",
      description:
        "Duration of the last fork for a save. Redis blocks during a fork, and clients time out above one second. Reduce the memory per node or disable transparent huge pages.",
      unit: "s",
      height: 6,
      queries: [createPanelQuery(`redis_latest_fork_seconds${REDIS_NODE_PROMQL_SELECTOR}`, "fork")],
    }),
    ...createUnsavedDataPanels(REDIS_NODE_PROMQL_SELECTOR, 8, { age: "age", changes: "changes" }),
    createTimeSeriesPanel({
      title: "Append-only file",
      description:
        "Current AOF size (0 if disabled) and its size after the last rewrite. If it grows without limit, rewrites are failing: see the Save status panel.",
      unit: "bytes",
      width: 8,
      queries: [
        createPanelQuery(
          `redis_aof_current_size_bytes${REDIS_NODE_PROMQL_SELECTOR} or redis_aof_enabled${REDIS_NODE_PROMQL_SELECTOR} * 0`,
          "current",
        ),
        createPanelQuery(
          `redis_aof_base_size_bytes${REDIS_NODE_PROMQL_SELECTOR} or redis_aof_enabled${REDIS_NODE_PROMQL_SELECTOR} * 0`,
          "after the last rewrite",
        ),
      ],
    }),
  ],
};

/** Returns the PromQL for a metric that only replicas report, with 0 while the node is master. */
const buildReplicaMetricExpr = (metric: string) =>
  `max by (cluster, instance) (${metric}${REDIS_NODE_PROMQL_SELECTOR}) or max by (cluster, instance) (redis:is_master{${NODE_PROMQL_MATCHERS}} == 1) * 0`;

/** The state of the replication link: 1 for up, 0 for down, and 2 while the node is master. */
const LINK_STATE_EXPR =
  `max by (cluster, instance) (redis_master_link_up${REDIS_NODE_PROMQL_SELECTOR})` +
  ` or max by (cluster, instance) (redis:is_master{${NODE_PROMQL_MATCHERS}} == 1) + 1`;

/**
 * The selected node's replication lag in bytes. The master reports it, with the node's name in the `replica`
 * label.
 */
const NODE_LAG_EXPR =
  `max by (cluster, replica) (redis:replication_lag_bytes{${CLUSTER_PROMQL_MATCHER}, replica=~"$node"})` +
  ` or max by (cluster, replica) (label_replace(redis:is_master{${NODE_PROMQL_MATCHERS}} == 1, "replica", "$1", "instance", "(.+)")) * 0`;

export const NODE_REPLICATION_ROW: DashboardRow = {
  title: "Replication",
  panels: [
    createStateTimelinePanel({
      title: "Replication link",
      description:
        "A replica whose link is down serves stale data and cannot be promoted. Run `vedette logs NODE` to see why it does not sync.",
      mapping: {
        "2": { text: "master", color: "green" },
        "1": { text: "up", color: "blue" },
        "0": { text: "down", color: "red" },
      },
      height: 4,
      queries: [createPanelQuery(LINK_STATE_EXPR, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Replication lag",
      description:
        "Bytes that this node has not received yet. It is 0 on a master, and has no value while the link is down. Growing lag means that the network or disk is too slow.",
      unit: "bytes",
      width: 8,
      queries: [createPanelQuery(NODE_LAG_EXPR, "lag")],
    }),
    createTimeSeriesPanel({
      title: "Time since last master I/O",
      description:
        "It is 0 on a master and -1 while the link is down. A master sends a write or a ping at least every 10 seconds, so a higher value indicates packet loss.",
      unit: "s",
      width: 8,
      queries: [createPanelQuery(buildReplicaMetricExpr("redis_master_last_io_seconds_ago"), "elapsed")],
    }),
    createTimeSeriesPanel({
      title: "Connected replicas",
      description:
        "Number of replicas that replicate from this node (0 on a replica). If the master has too few, run `vedette status`.",
      width: 8,
      queries: [createPanelQuery(`redis_connected_slaves${REDIS_NODE_PROMQL_SELECTOR}`, "replicas")],
    }),
    createTimeSeriesPanel({
      title: "Replication stream",
      description:
        "Bytes written to the replication stream per second. Divide the backlog size by this rate to estimate how long a replica can be disconnected without a full resync.",
      unit: "Bps",
      queries: [
        createPanelQuery(
          `clamp_min(deriv(redis_master_repl_offset${REDIS_NODE_PROMQL_SELECTOR}[$__rate_interval]), 0)`,
          "stream",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Backlog",
      description:
        "This node's buffer of recent writes. A replica that missed no more than this can catch up without a full resync. Increase `repl-backlog-size` if full resyncs occur.",
      unit: "bytes",
      queries: [
        createPanelQuery(`redis_replication_backlog_bytes${REDIS_NODE_PROMQL_SELECTOR}`, "size"),
        createPanelQuery(`redis_repl_backlog_history_bytes${REDIS_NODE_PROMQL_SELECTOR}`, "used"),
      ],
    }),
  ],
};

/** Creates a panel that shows whether RDB and AOF writes succeed on the selected nodes. */
function createSaveStatusPanel(
  selector: string,
  height: number,
  legends: { rdb: string; aof: string },
): PanelDefinition {
  return createStateTimelinePanel({
    title: "Save status",
    description:
      "Whether the last write to disk succeeded. If it is failing, a restart would lose recent writes. Check for a full disk, then run `vedette logs NODE`.",
    mapping: SAVE_STATUS_PANEL_MAPPING,
    width: 12,
    height,
    queries: [
      createPanelQuery(`redis_rdb_last_bgsave_status${selector}`, legends.rdb),
      createPanelQuery(buildAofStatusExpr(selector), legends.aof),
    ],
  });
}

/** Creates the panels that show how much data a crash would lose without an append-only file. */
function createUnsavedDataPanels(
  selector: string,
  width: number,
  legends: { age: string; changes: string },
): PanelDefinition[] {
  return [
    createTimeSeriesPanel({
      title: "Age of the last save",
      description:
        "Time since the last RDB save. Without AOF, a crash loses all writes since then. With AOF, this value does not matter.",
      unit: "s",
      width,
      queries: [createPanelQuery(`time() - redis_rdb_last_save_timestamp_seconds${selector}`, legends.age)],
    }),
    createTimeSeriesPanel({
      title: "Changes since the last save",
      description:
        "Writes that are not in the RDB file yet. If the value never drops, saves are failing or disabled: see the Save status panel.",
      width,
      queries: [createPanelQuery(`redis_rdb_changes_since_last_save${selector}`, legends.changes)],
    }),
  ];
}
