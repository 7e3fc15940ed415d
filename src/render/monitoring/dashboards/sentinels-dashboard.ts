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
  NODE_MATCHERS,
  buildRateExpr,
  SENTINEL_SELECTOR as ALL,
  SUPERVISOR_SELECTOR,
  UP_DOWN_MAPPING,
} from "./dashboard-queries.ts";

const SELECTED_SENTINELS = `{job="redis-sentinel", ${NODE_MATCHERS}}`;

const AGREEMENT_ROW: DashboardRow = {
  title: "Agreement",
  panels: [
    createStatPanel({
      title: "Master",
      description:
        "The node that a majority of the Sentinels names, which is the one that clients are sent to. None: `vedette sentinel-status`.",
      textMode: "name",
      width: 6,
      queries: [createPanelQuery(`vedette_master${SUPERVISOR_SELECTOR}`, "{{node}}")],
    }),
    createStatPanel({
      title: "Masters named",
      description:
        "How many different ones. More than one for longer than a failover: clients write to different nodes, see `vedette sentinel-status`.",
      width: 5,
      thresholds: [
        [null, "red"],
        [1, "green"],
        [2, "red"],
      ],
      queries: [
        createPanelQuery(
          `count by (cluster) (count by (cluster, master_address) (redis_sentinel_master_status${ALL}))`,
          "named",
        ),
      ],
    }),
    createStatPanel({
      title: "Quorum",
      description:
        "How many Sentinels answer the supervisor, and how many must agree on a failover. Fewer than needed: `vedette up` brings them back.",
      textMode: "value_and_name",
      width: 7,
      queries: [
        createPanelQuery(
          `max by (cluster) (vedette_quorum_reachable_sentinels${SUPERVISOR_SELECTOR})`,
          "reachable",
        ),
        createPanelQuery(
          `max by (cluster) (vedette_quorum_needed_sentinels${SUPERVISOR_SELECTOR})`,
          "needed",
        ),
      ],
    }),
    createStatPanel({
      title: "Config epoch",
      description: "It grows with every failover and switchover. If it grows often, the master flaps.",
      width: 6,
      queries: [createPanelQuery(`max by (cluster) (vedette_config_epoch${SUPERVISOR_SELECTOR})`, "epoch")],
    }),
    createStateTimelinePanel({
      title: "Whom each named",
      description:
        "One line for each pair of a Sentinel and a master that it named. All should change over at the same time; one that stays behind is cut off.",
      mapping: { "1": { text: "named", color: "green" } },
      width: 14,
      height: 8,
      queries: [
        createPanelQuery(
          `max by (cluster, instance, master_node) (redis_sentinel_master_status${SELECTED_SENTINELS})`,
          "{{instance}} → {{master_node}}",
        ),
      ],
    }),
    createTablePanel({
      title: "Whom each names",
      description:
        "Now. All must name the same node, with the status ok; otherwise look at `vedette sentinel-status`.",
      width: 10,
      height: 8,
      columns: {
        instance: "Sentinel",
        master_node: "master",
        master_address: "address",
        master_status: "status",
      },
      queries: [createPanelQuery(`redis_sentinel_master_status${SELECTED_SENTINELS}`)],
    }),
  ],
};

const HEALTH_ROW: DashboardRow = {
  title: "Each Sentinel",
  panels: [
    createStateTimelinePanel({
      title: "Up",
      description:
        "Whether it answers. One less to agree on a failover: `vedette start NODE` before a second is lost.",
      mapping: UP_DOWN_MAPPING,
      width: 12,
      queries: [createPanelQuery(`redis_up${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createStateTimelinePanel({
      title: "Can agree",
      description:
        "By its own view (`SENTINEL CKQUORUM`). A single one that cannot is cut off; all of them: no failover can happen.",
      mapping: QUORUM_STATUS_MAPPING,
      width: 12,
      queries: [
        createPanelQuery(
          `min without (message) (redis_sentinel_master_ckquorum_status${SELECTED_SENTINELS})`,
          "{{instance}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Sentinels that it finds well",
      description:
        "Itself included, beside those it knows. Fewer well: they are down, or it is cut off. More known than there are: `vedette sentinel reset`.",
      queries: [
        createPanelQuery(`redis_sentinel_master_ok_sentinels${SELECTED_SENTINELS}`, "{{instance}} well"),
        createPanelQuery(`redis_sentinel_master_sentinels${SELECTED_SENTINELS}`, "{{instance}} known"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Replicas that it finds well",
      description:
        "One of these is promoted should the master fail. Fewer well than known: `vedette status` tells which replica is not.",
      queries: [
        createPanelQuery(`redis_sentinel_master_ok_slaves${SELECTED_SENTINELS}`, "{{instance}} well"),
        createPanelQuery(`redis_sentinel_master_slaves${SELECTED_SENTINELS}`, "{{instance}} known"),
      ],
    }),
    createStateTimelinePanel({
      title: "TILT",
      description:
        "Its clock jumped or it was frozen, so that it acts on nothing for a while. Again and again: its machine is overloaded.",
      mapping: { "0": { text: "normal", color: "green" }, "1": { text: "TILT", color: "red" } },
      width: 12,
      queries: [createPanelQuery(`redis_sentinel_tilt${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createStatPanel({
      title: "Uptime",
      description: "A Sentinel that restarts again and again has the reason in its log: `vedette logs NODE`.",
      unit: "s",
      textMode: "value_and_name",
      width: 12,
      height: 6,
      queries: [createPanelQuery(`redis_uptime_in_seconds${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Clients",
      description: "Clients that ask for the master or listen for its moves, and the other Sentinels.",
      queries: [createPanelQuery(`redis_connected_clients${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Commands",
      description:
        "Per second. Many more than one for each client: somebody asks for the master before every command instead of keeping its connection.",
      unit: "ops",
      queries: [
        createPanelQuery(buildRateExpr("redis_commands_processed_total", SELECTED_SENTINELS), "{{instance}}"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Config epoch over time",
      description: "Each step is a move of the master. Steps that nobody asked for: `vedette history`.",
      width: 24,
      height: 6,
      queries: [createPanelQuery(`vedette_config_epoch{job="vedette", ${CLUSTER_MATCHER}}`, "epoch")],
    }),
  ],
};

/** The Grafana dashboard that shows each Sentinel's view of the cluster and whether the Sentinels agree. */
export const SENTINELS_DASHBOARD: DashboardDefinition = {
  uid: "vedette-sentinels",
  title: "Redis Sentinels",
  file: "redis-sentinels.json",
  description: "What each Sentinel sees, and whether they could agree on a failover.",
  nodeVariable: { job: "redis-sentinel", isMultiSelect: true },
  rows: [AGREEMENT_ROW, HEALTH_ROW],
};
