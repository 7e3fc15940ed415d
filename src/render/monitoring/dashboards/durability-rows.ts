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
  CLUSTER_MATCHER,
  REDIS_SELECTOR,
  NODE_MATCHERS,
  REDIS_NODE_SELECTOR,
  restrictToMaster,
  SAVE_STATUS_MAPPING,
  SUPERVISOR_SELECTOR,
} from "./dashboard-queries.ts";

/** Dashboard rows about data durability, for the entire cluster and for a single node. */

export const CLUSTER_REPLICATION_ROW: DashboardRow = {
  title: "Replication",
  panels: [
    createTimeSeriesPanel({
      title: "Replication lag in bytes",
      description:
        "How far each replica is behind; so much is lost should the master die now. If it grows, the network or the replica's disk is too slow.",
      unit: "bytes",
      queries: [createPanelQuery(`redis:replication_lag_bytes{${CLUSTER_MATCHER}}`, "{{replica}}")],
    }),
    createTimeSeriesPanel({
      title: "Replication lag in seconds",
      description:
        "Since each replica last told how far it is, which it does every second. More means that it hangs: look at its machine.",
      unit: "s",
      queries: [createPanelQuery(`redis:replication_lag_seconds{${CLUSTER_MATCHER}}`, "{{replica}}")],
    }),
    createTimeSeriesPanel({
      title: "Replication backlog",
      description:
        "The master's memory of its last writes. Who was away for no more than this catches up without a full copy; raise `repl-backlog-size` if full copies happen.",
      unit: "bytes",
      queries: [
        createPanelQuery(
          restrictToMaster(`redis_replication_backlog_bytes${REDIS_SELECTOR}`),
          "{{instance}} size",
        ),
        createPanelQuery(
          restrictToMaster(`redis_repl_backlog_history_bytes${REDIS_SELECTOR}`),
          "{{instance}} filled",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Resynchronisations",
      description:
        "Full copies cost memory, disk and network; again and again they mean that the backlog is too small. Partial ones are cheap.",
      queries: [
        createPanelQuery(
          `increase(redis_replica_resyncs_full${REDIS_SELECTOR}[$__rate_interval])`,
          "{{instance}} full",
        ),
        createPanelQuery(
          `increase(redis_replica_partial_resync_accepted${REDIS_SELECTOR}[$__rate_interval])`,
          "{{instance}} partial",
        ),
      ],
    }),
  ],
};

export const CLUSTER_PERSISTENCE_ROW: DashboardRow = {
  title: "Persistence",
  panels: [
    createSaveStatusPanel(REDIS_SELECTOR, 8, { rdb: "{{instance}} RDB", aof: "{{instance}} AOF" }),
    ...createUnsavedDataPanels(REDIS_SELECTOR, 6, { age: "{{instance}}", changes: "{{instance}}" }),
  ],
};

/** The age of the last successful backup in seconds, or -1 if there is none. */
const BACKUP_AGE_EXPR =
  `(time() - max by (cluster) (vedette_backup_last_success_timestamp_seconds${SUPERVISOR_SELECTOR}))` +
  ` or max by (cluster) (vedette_build_info${SUPERVISOR_SELECTOR}) * 0 - 1`;

/**
 * Returns the PromQL for a histogram's mean. Unlike a quantile, it is exact even with very few master
 * changes.
 */
const buildMeanExpr = (metric: string) =>
  `sum by (cluster, phase) (${metric}_sum${SUPERVISOR_SELECTOR}) / (sum by (cluster, phase) (${metric}_count${SUPERVISOR_SELECTOR}) > 0)`;

const buildP95Expr = (metric: string) =>
  `histogram_quantile(0.95, sum by (cluster, phase, le) (${metric}_bucket${SUPERVISOR_SELECTOR})` +
  ` and on (cluster, phase) sum by (cluster, phase) (${metric}_count${SUPERVISOR_SELECTOR}) > 0)`;

export const FAILOVERS_AND_BACKUPS_ROW: DashboardRow = {
  title: "Moves of the master, and backups",
  panels: [
    createStatPanel({
      title: "Moves",
      description:
        "Since the supervisor started: failovers that nobody planned, and switchovers that somebody did. `vedette history` tells of each.",
      textMode: "value_and_name",
      height: 8,
      queries: [
        createPanelQuery(`max by (cluster) (vedette_failovers_total${SUPERVISOR_SELECTOR})`, "failovers"),
        createPanelQuery(`max by (cluster) (vedette_switchovers_total${SUPERVISOR_SELECTOR})`, "switchovers"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Duration of failovers",
      description:
        "From the fault to each phase, over all failovers since the supervisor started. Longer than before: docs/failover.md has what each phase waits for.",
      unit: "s",
      width: 8,
      queries: [
        createPanelQuery(buildMeanExpr("vedette_failover_duration_seconds"), "{{phase}}, mean"),
        createPanelQuery(buildP95Expr("vedette_failover_duration_seconds"), "{{phase}}, 95 % below"),
      ],
      noDataText: "no failover since the supervisor started",
    }),
    createTimeSeriesPanel({
      title: "Pause of switchovers",
      description:
        "How long writes were held back, over all switchovers since the supervisor started. Long ones wait for a replica that lags: see the lag.",
      unit: "s",
      width: 8,
      queries: [
        createPanelQuery(buildMeanExpr("vedette_switchover_pause_seconds"), "mean"),
        createPanelQuery(buildP95Expr("vedette_switchover_pause_seconds"), "95 % below"),
      ],
      noDataText: "no switchover since the supervisor started",
    }),
    createStatPanel({
      title: "Age of the last backup",
      description: "Of the newest one that could be read to its end. `vedette backup` makes one.",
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
    createSaveStatusPanel(REDIS_NODE_SELECTOR, 6, { rdb: "RDB", aof: "append-only file" }),
    createTimeSeriesPanel({
      title: "Last fork",
      description:
        "Nothing else runs while Redis forks to save. Above a second clients time out: less memory per node, or no huge pages.",
      unit: "s",
      height: 6,
      queries: [createPanelQuery(`redis_latest_fork_seconds${REDIS_NODE_SELECTOR}`, "fork")],
    }),
    ...createUnsavedDataPanels(REDIS_NODE_SELECTOR, 8, { age: "age", changes: "changes" }),
    createTimeSeriesPanel({
      title: "Append-only file",
      description:
        "Its size, 0 when it is off, and what it was after the last rewrite. If it grows without end, rewrites fail: see Saving.",
      unit: "bytes",
      width: 8,
      queries: [
        createPanelQuery(
          `redis_aof_current_size_bytes${REDIS_NODE_SELECTOR} or redis_aof_enabled${REDIS_NODE_SELECTOR} * 0`,
          "now",
        ),
        createPanelQuery(
          `redis_aof_base_size_bytes${REDIS_NODE_SELECTOR} or redis_aof_enabled${REDIS_NODE_SELECTOR} * 0`,
          "after the last rewrite",
        ),
      ],
    }),
  ],
};

/** Returns the PromQL for a metric that only replicas report, with 0 while the node is master. */
const buildReplicaMetricExpr = (metric: string) =>
  `max by (cluster, instance) (${metric}${REDIS_NODE_SELECTOR}) or max by (cluster, instance) (redis:is_master{${NODE_MATCHERS}} == 1) * 0`;

/** The state of the replication link: 1 for up, 0 for down, and 2 while the node is master. */
const LINK_STATE_EXPR =
  `max by (cluster, instance) (redis_master_link_up${REDIS_NODE_SELECTOR})` +
  ` or max by (cluster, instance) (redis:is_master{${NODE_MATCHERS}} == 1) + 1`;

/**
 * The selected node's replication lag in bytes. The master reports it, with the node's name in the `replica`
 * label.
 */
const NODE_LAG_EXPR =
  `max by (cluster, replica) (redis:replication_lag_bytes{${CLUSTER_MATCHER}, replica=~"$node"})` +
  ` or max by (cluster, replica) (label_replace(redis:is_master{${NODE_MATCHERS}} == 1, "replica", "$1", "instance", "(.+)")) * 0`;

export const NODE_REPLICATION_ROW: DashboardRow = {
  title: "Replication",
  panels: [
    createStateTimelinePanel({
      title: "Link to the master",
      description:
        "A replica without its master serves old data and cannot be promoted: `vedette logs NODE` tells why it does not sync.",
      mapping: {
        "2": { text: "is master", color: "green" },
        "1": { text: "linked", color: "blue" },
        "0": { text: "broken", color: "red" },
      },
      height: 4,
      queries: [createPanelQuery(LINK_STATE_EXPR, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Behind its master",
      description:
        "Bytes that this node has not got yet, 0 while it is master and nothing while its link is down. If it grows, network or disk is too slow.",
      unit: "bytes",
      width: 8,
      queries: [createPanelQuery(NODE_LAG_EXPR, "behind")],
    }),
    createTimeSeriesPanel({
      title: "Last heard of its master",
      description:
        "0 while it is master, -1 while its link is down. A master writes or pings every 10 seconds; more is a network that loses packets.",
      unit: "s",
      width: 8,
      queries: [createPanelQuery(buildReplicaMetricExpr("redis_master_last_io_seconds_ago"), "ago")],
    }),
    createTimeSeriesPanel({
      title: "Own replicas",
      description:
        "How many follow this node; a replica has none. On the master: `vedette status` if too few.",
      width: 8,
      queries: [createPanelQuery(`redis_connected_slaves${REDIS_NODE_SELECTOR}`, "replicas")],
    }),
    createTimeSeriesPanel({
      title: "Replication stream",
      description:
        "Bytes per second that the data changes by. With the size of the backlog it tells how long a replica may be away.",
      unit: "Bps",
      queries: [
        createPanelQuery(
          `clamp_min(deriv(redis_master_repl_offset${REDIS_NODE_SELECTOR}[$__rate_interval]), 0)`,
          "stream",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Backlog",
      description:
        "The last writes that it keeps. Who was away for no more than this catches up without a full copy: raise `repl-backlog-size` if full copies happen.",
      unit: "bytes",
      queries: [
        createPanelQuery(`redis_replication_backlog_bytes${REDIS_NODE_SELECTOR}`, "size"),
        createPanelQuery(`redis_repl_backlog_history_bytes${REDIS_NODE_SELECTOR}`, "filled"),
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
    title: "Saving",
    description:
      "Whether the last write to disk went well. Failing: a restart would lose what came after; look for a full disk, then `vedette logs NODE`.",
    mapping: SAVE_STATUS_MAPPING,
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
        "Of the RDB file. Without an append-only file a crash loses what came since; with one it is of no concern.",
      unit: "s",
      width,
      queries: [createPanelQuery(`time() - redis_rdb_last_save_timestamp_seconds${selector}`, legends.age)],
    }),
    createTimeSeriesPanel({
      title: "Changes since the last save",
      description:
        "Writes that are not in the RDB file. If it grows and never falls, saves fail or are off: see Saving.",
      width,
      queries: [createPanelQuery(`redis_rdb_changes_since_last_save${selector}`, legends.changes)],
    }),
  ];
}
