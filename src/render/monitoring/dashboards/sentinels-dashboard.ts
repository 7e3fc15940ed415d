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
  QUORUM_STATUS_PANEL_MAPPING,
  CLUSTER_PROMQL_MATCHER,
  buildRateExpr,
  SENTINEL_PROMQL_SELECTOR as ALL,
  SUPERVISOR_PROMQL_SELECTOR,
  UP_DOWN_PANEL_MAPPING,
} from "./dashboard-queries.ts";

const SELECTED_SENTINELS = `{job="redis-sentinel", ${CLUSTER_PROMQL_MATCHER}, instance=~"$sentinel"}`;

const AGREEMENT_ROW: DashboardRow = {
  title: "Agreement",
  panels: [
    createStatPanel({
      title: "Master",
      description:
        "The node that a majority of the Sentinels report as master, and that clients are directed to. If there is none, run `vedette sentinel-status`.",
      textMode: "name",
      width: 6,
      queries: [createPanelQuery(`vedette_master${SUPERVISOR_PROMQL_SELECTOR}`, "{{node}}")],
    }),
    createStatPanel({
      title: "Reported masters",
      description:
        "Number of different masters that the Sentinels report. If it stays above one after a failover, clients write to different nodes: run `vedette sentinel-status`.",
      width: 5,
      thresholds: [
        [null, "red"],
        [1, "green"],
        [2, "red"],
      ],
      queries: [
        createPanelQuery(
          `count by (cluster) (count by (cluster, master_address) (redis_sentinel_master_status${ALL}))`,
          "masters",
        ),
      ],
    }),
    createStatPanel({
      title: "Quorum",
      description:
        "Number of Sentinels that the supervisor can reach, and the number needed for a failover. If too few are reachable, run `vedette up` to restart them.",
      textMode: "value_and_name",
      width: 7,
      queries: [
        createPanelQuery(
          `max by (cluster) (vedette_quorum_reachable_sentinels${SUPERVISOR_PROMQL_SELECTOR})`,
          "reachable",
        ),
        createPanelQuery(
          `max by (cluster) (vedette_quorum_needed_sentinels${SUPERVISOR_PROMQL_SELECTOR})`,
          "needed",
        ),
      ],
    }),
    createStatPanel({
      title: "Config epoch",
      description:
        "Increases with every failover and switchover. Frequent increases mean that the master is flapping.",
      width: 6,
      queries: [
        createPanelQuery(`max by (cluster) (vedette_config_epoch${SUPERVISOR_PROMQL_SELECTOR})`, "epoch"),
      ],
    }),
    createStateTimelinePanel({
      title: "Reported master over time",
      description:
        "One row for each Sentinel and each master that it has reported. All Sentinels should switch at the same time. A Sentinel that does not switch is partitioned from the others.",
      mapping: { "1": { text: "reported", color: "green" } },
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
      title: "Current master per Sentinel",
      description:
        "All Sentinels must report the same master with status ok. If they do not, run `vedette sentinel-status`.",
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
        "Whether each Sentinel is responding. A Sentinel that is down cannot vote in a failover. Run `vedette start NODE` before a second one fails.",
      mapping: UP_DOWN_PANEL_MAPPING,
      width: 12,
      queries: [createPanelQuery(`redis_up${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createStateTimelinePanel({
      title: "Quorum check",
      description:
        "The result of `SENTINEL CKQUORUM` on each Sentinel. If it fails on one, that Sentinel is partitioned from the others. If it fails on all, no failover is possible.",
      mapping: QUORUM_STATUS_PANEL_MAPPING,
      width: 12,
      queries: [
        createPanelQuery(
          `min without (message) (redis_sentinel_master_ckquorum_status${SELECTED_SENTINELS})`,
          "{{instance}}",
        ),
      ],
    }),
    createTimeSeriesPanel({
      title: "Healthy and known Sentinels",
      description:
        "As seen by each Sentinel, including itself. If fewer are healthy than known, the others are down or this Sentinel is partitioned. If more are known than exist, run `vedette sentinel reset`.",
      queries: [
        createPanelQuery(`redis_sentinel_master_ok_sentinels${SELECTED_SENTINELS}`, "{{instance}} healthy"),
        createPanelQuery(`redis_sentinel_master_sentinels${SELECTED_SENTINELS}`, "{{instance}} known"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Healthy and known replicas",
      description:
        "As seen by each Sentinel. A healthy replica is promoted if the master fails. If fewer are healthy than known, run `vedette status` to find the unhealthy replica.",
      queries: [
        createPanelQuery(`redis_sentinel_master_ok_slaves${SELECTED_SENTINELS}`, "{{instance}} healthy"),
        createPanelQuery(`redis_sentinel_master_slaves${SELECTED_SENTINELS}`, "{{instance}} known"),
      ],
    }),
    createStateTimelinePanel({
      title: "TILT",
      description:
        "A Sentinel enters TILT mode and takes no action for a while after its clock jumps or its process stalls. If this happens repeatedly, its host is overloaded.",
      mapping: { "0": { text: "normal", color: "green" }, "1": { text: "TILT", color: "red" } },
      width: 12,
      queries: [createPanelQuery(`redis_sentinel_tilt${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createStatPanel({
      title: "Uptime",
      description: "If a Sentinel restarts repeatedly, run `vedette logs NODE` to find the cause.",
      unit: "s",
      textMode: "value_and_name",
      width: 12,
      height: 6,
      queries: [createPanelQuery(`redis_uptime_in_seconds${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Clients",
      description:
        "Connections from the other Sentinels and from clients that look up the master or subscribe to master changes.",
      queries: [createPanelQuery(`redis_connected_clients${SELECTED_SENTINELS}`, "{{instance}}")],
    }),
    createTimeSeriesPanel({
      title: "Commands",
      description:
        "Commands per second. A rate far above one per client means that a client looks up the master before every command instead of reusing its connection.",
      unit: "ops",
      queries: [
        createPanelQuery(buildRateExpr("redis_commands_processed_total", SELECTED_SENTINELS), "{{instance}}"),
      ],
    }),
    createTimeSeriesPanel({
      title: "Config epoch over time",
      description: "Each step is a master change. Run `vedette history` to investigate unexpected steps.",
      width: 24,
      height: 6,
      queries: [createPanelQuery(`vedette_config_epoch{job="vedette", ${CLUSTER_PROMQL_MATCHER}}`, "epoch")],
    }),
  ],
};

/** The Grafana dashboard that shows each Sentinel's view of the cluster and whether the Sentinels agree. */
export const SENTINELS_DASHBOARD: DashboardDefinition = {
  uid: "vedette-sentinels",
  title: "Redis Sentinels",
  file: "redis-sentinels.json",
  description: "Each Sentinel's view of the cluster, and whether the Sentinels have quorum for a failover.",
  nodeVariable: { name: "sentinel", job: "redis-sentinel", isMultiSelect: true },
  rows: [AGREEMENT_ROW, HEALTH_ROW],
};
