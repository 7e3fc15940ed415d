import { query, series, stat, states, type Panel, type Row } from "./panel.ts";
import { aofState, CLUSTER, DATA, NODE, OF_NODE, ofMaster, SAVED, STEWARD } from "./selectors.ts";

/** The rows that tell how safe the data is: of the whole cluster, and of one node. */

export const REPLICATION: Row = {
  title: "Replication",
  panels: [
    series({
      title: "Replication lag in bytes",
      description:
        "How far each replica is behind; so much is lost should the master die now. If it grows, the network or the replica's disk is too slow.",
      unit: "bytes",
      queries: [query(`redis:replication_lag_bytes{${CLUSTER}}`, "{{replica}}")],
    }),
    series({
      title: "Replication lag in seconds",
      description:
        "Since each replica last told how far it is, which it does every second. More means that it hangs: look at its machine.",
      unit: "s",
      queries: [query(`redis:replication_lag_seconds{${CLUSTER}}`, "{{replica}}")],
    }),
    series({
      title: "Replication backlog",
      description:
        "The master's memory of its last writes. Who was away for no more than this catches up without a full copy; raise `repl-backlog-size` if full copies happen.",
      unit: "bytes",
      queries: [
        query(ofMaster(`redis_replication_backlog_bytes${DATA}`), "{{instance}} size"),
        query(ofMaster(`redis_repl_backlog_history_bytes${DATA}`), "{{instance}} filled"),
      ],
    }),
    series({
      title: "Resynchronisations",
      description:
        "Full copies cost memory, disk and network; again and again they mean that the backlog is too small. Partial ones are cheap.",
      queries: [
        query(`increase(redis_replica_resyncs_full${DATA}[$__rate_interval])`, "{{instance}} full"),
        query(
          `increase(redis_replica_partial_resync_accepted${DATA}[$__rate_interval])`,
          "{{instance}} partial",
        ),
      ],
    }),
  ],
};

export const PERSISTENCE: Row = {
  title: "Persistence",
  panels: [
    saving(DATA, 8, { rdb: "{{instance}} RDB", aof: "{{instance}} AOF" }),
    ...sinceLastSave(DATA, 6, { age: "{{instance}}", changes: "{{instance}}" }),
  ],
};

/** -1: there is none, which is also worth knowing. */
const BACKUP_AGE =
  `(time() - max by (cluster) (vedette_backup_last_success_timestamp_seconds${STEWARD}))` +
  ` or max by (cluster) (vedette_build_info${STEWARD}) * 0 - 1`;

/** Exact, which a quantile of the few moves that there are would not be. */
const mean = (metric: string) =>
  `sum by (cluster, phase) (${metric}_sum${STEWARD}) / (sum by (cluster, phase) (${metric}_count${STEWARD}) > 0)`;

const most = (metric: string) =>
  `histogram_quantile(0.95, sum by (cluster, phase, le) (${metric}_bucket${STEWARD})` +
  ` and on (cluster, phase) sum by (cluster, phase) (${metric}_count${STEWARD}) > 0)`;

export const MOVES: Row = {
  title: "Moves of the master, and backups",
  panels: [
    stat({
      title: "Moves",
      description:
        "Since the steward started: failovers that nobody planned, and switchovers that somebody did. `vedette history` tells of each.",
      show: "value_and_name",
      height: 8,
      queries: [
        query(`max by (cluster) (vedette_failovers_total${STEWARD})`, "failovers"),
        query(`max by (cluster) (vedette_switchovers_total${STEWARD})`, "switchovers"),
      ],
    }),
    series({
      title: "Duration of failovers",
      description:
        "From the fault to each phase, over all failovers since the steward started. Longer than before: docs/failover.md has what each phase waits for.",
      unit: "s",
      width: 8,
      queries: [
        query(mean("vedette_failover_duration_seconds"), "{{phase}}, mean"),
        query(most("vedette_failover_duration_seconds"), "{{phase}}, 95 % below"),
      ],
      idle: "no failover since the steward started",
    }),
    series({
      title: "Pause of switchovers",
      description:
        "How long writes were held back, over all switchovers since the steward started. Long ones wait for a replica that lags: see the lag.",
      unit: "s",
      width: 8,
      queries: [
        query(mean("vedette_switchover_pause_seconds"), "mean"),
        query(most("vedette_switchover_pause_seconds"), "95 % below"),
      ],
      idle: "no switchover since the steward started",
    }),
    stat({
      title: "Age of the last backup",
      description: "Of the newest one that could be read to its end. `vedette backup` makes one.",
      unit: "s",
      height: 8,
      mapping: { "-1": { text: "none yet", color: "orange" } },
      queries: [query(BACKUP_AGE, "backup")],
    }),
  ],
};

export const NODE_PERSISTENCE: Row = {
  title: "Persistence",
  panels: [
    saving(OF_NODE, 6, { rdb: "RDB", aof: "append-only file" }),
    series({
      title: "Last fork",
      description:
        "Nothing else runs while Redis forks to save. Above a second clients time out: less memory per node, or no huge pages.",
      unit: "s",
      height: 6,
      queries: [query(`redis_latest_fork_seconds${OF_NODE}`, "fork")],
    }),
    ...sinceLastSave(OF_NODE, 8, { age: "age", changes: "changes" }),
    series({
      title: "Append-only file",
      description:
        "Its size, 0 when it is off, and what it was after the last rewrite. If it grows without end, rewrites fail: see Saving.",
      unit: "bytes",
      width: 8,
      queries: [
        query(`redis_aof_current_size_bytes${OF_NODE} or redis_aof_enabled${OF_NODE} * 0`, "now"),
        query(
          `redis_aof_base_size_bytes${OF_NODE} or redis_aof_enabled${OF_NODE} * 0`,
          "after the last rewrite",
        ),
      ],
    }),
  ],
};

/** A metric that only a replica reports, and 0 while the node is master. */
const asReplica = (metric: string) =>
  `max by (cluster, instance) (${metric}${OF_NODE}) or max by (cluster, instance) (redis:is_master{${NODE}} == 1) * 0`;

/** 1 linked, 0 not, 2 while it is master itself. */
const LINK =
  `max by (cluster, instance) (redis_master_link_up${OF_NODE})` +
  ` or max by (cluster, instance) (redis:is_master{${NODE}} == 1) + 1`;

/** Of this node as the master's replica: the master's series have the node's name as `replica`. */
const BEHIND =
  `max by (cluster, replica) (redis:replication_lag_bytes{${CLUSTER}, replica=~"$node"})` +
  ` or max by (cluster, replica) (label_replace(redis:is_master{${NODE}} == 1, "replica", "$1", "instance", "(.+)")) * 0`;

export const NODE_REPLICATION: Row = {
  title: "Replication",
  panels: [
    states({
      title: "Link to the master",
      description:
        "A replica without its master serves old data and cannot be promoted: `vedette logs NODE` tells why it does not sync.",
      mapping: {
        "2": { text: "is master", color: "green" },
        "1": { text: "linked", color: "blue" },
        "0": { text: "broken", color: "red" },
      },
      height: 4,
      queries: [query(LINK, "{{instance}}")],
    }),
    series({
      title: "Behind its master",
      description:
        "Bytes that this node has not got yet, 0 while it is master and nothing while its link is down. If it grows, network or disk is too slow.",
      unit: "bytes",
      width: 8,
      queries: [query(BEHIND, "behind")],
    }),
    series({
      title: "Last heard of its master",
      description:
        "0 while it is master, -1 while its link is down. A master writes or pings every 10 seconds; more is a network that loses packets.",
      unit: "s",
      width: 8,
      queries: [query(asReplica("redis_master_last_io_seconds_ago"), "ago")],
    }),
    series({
      title: "Own replicas",
      description:
        "How many follow this node; a replica has none. On the master: `vedette status` if too few.",
      width: 8,
      queries: [query(`redis_connected_slaves${OF_NODE}`, "replicas")],
    }),
    series({
      title: "Replication stream",
      description:
        "Bytes per second that the data changes by. With the size of the backlog it tells how long a replica may be away.",
      unit: "Bps",
      queries: [query(`clamp_min(deriv(redis_master_repl_offset${OF_NODE}[$__rate_interval]), 0)`, "stream")],
    }),
    series({
      title: "Backlog",
      description:
        "The last writes that it keeps. Who was away for no more than this catches up without a full copy: raise `repl-backlog-size` if full copies happen.",
      unit: "bytes",
      queries: [
        query(`redis_replication_backlog_bytes${OF_NODE}`, "size"),
        query(`redis_repl_backlog_history_bytes${OF_NODE}`, "filled"),
      ],
    }),
  ],
};

/** Whether what Redis holds reaches the disk. `data` selects the nodes. */
function saving(data: string, height: number, legends: { rdb: string; aof: string }): Panel {
  return states({
    title: "Saving",
    description:
      "Whether the last write to disk went well. Failing: a restart would lose what came after; look for a full disk, then `vedette logs NODE`.",
    mapping: SAVED,
    width: 12,
    height,
    queries: [query(`redis_rdb_last_bgsave_status${data}`, legends.rdb), query(aofState(data), legends.aof)],
  });
}

/** Panels on the data that a crash would lose without an append-only file. */
function sinceLastSave(data: string, width: number, legends: { age: string; changes: string }): Panel[] {
  return [
    series({
      title: "Age of the last save",
      description:
        "Of the RDB file. Without an append-only file a crash loses what came since; with one it is of no concern.",
      unit: "s",
      width,
      queries: [query(`time() - redis_rdb_last_save_timestamp_seconds${data}`, legends.age)],
    }),
    series({
      title: "Changes since the last save",
      description:
        "Writes that are not in the RDB file. If it grows and never falls, saves fail or are off: see Saving.",
      width,
      queries: [query(`redis_rdb_changes_since_last_save${data}`, legends.changes)],
    }),
  ];
}
