import { query, series, stat, states, table, type Board, type Row } from "./panel.ts";
import { AGREED, CLUSTER, NODE, rate, SENTINEL as ALL, STEWARD, UP } from "./selectors.ts";

const CHOSEN = `{job="redis-sentinel", ${NODE}}`;

const AGREEMENT: Row = {
  title: "Agreement",
  panels: [
    stat({
      title: "Master",
      description:
        "The node that a majority of the Sentinels names, which is the one that clients are sent to. None: `vedette sentinel-status`.",
      show: "name",
      width: 6,
      queries: [query(`vedette_master${STEWARD}`, "{{node}}")],
    }),
    stat({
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
        query(
          `count by (cluster) (count by (cluster, master_address) (redis_sentinel_master_status${ALL}))`,
          "named",
        ),
      ],
    }),
    stat({
      title: "Quorum",
      description:
        "How many Sentinels answer the steward, and how many must agree on a failover. Fewer than needed: `vedette up` brings them back.",
      show: "value_and_name",
      width: 7,
      queries: [
        query(`max by (cluster) (vedette_quorum_reachable_sentinels${STEWARD})`, "reachable"),
        query(`max by (cluster) (vedette_quorum_needed_sentinels${STEWARD})`, "needed"),
      ],
    }),
    stat({
      title: "Config epoch",
      description: "It grows with every failover and switchover. If it grows often, the master flaps.",
      width: 6,
      queries: [query(`max by (cluster) (vedette_config_epoch${STEWARD})`, "epoch")],
    }),
    states({
      title: "Whom each named",
      description:
        "One line for each pair of a Sentinel and a master that it named. All should change over at the same time; one that stays behind is cut off.",
      mapping: { "1": { text: "named", color: "green" } },
      width: 14,
      height: 8,
      queries: [
        query(
          `max by (cluster, instance, master_node) (redis_sentinel_master_status${CHOSEN})`,
          "{{instance}} → {{master_node}}",
        ),
      ],
    }),
    table({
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
      queries: [query(`redis_sentinel_master_status${CHOSEN}`)],
    }),
  ],
};

const HEALTH: Row = {
  title: "Each Sentinel",
  panels: [
    states({
      title: "Up",
      description:
        "Whether it answers. One less to agree on a failover: `vedette start NODE` before a second is lost.",
      mapping: UP,
      width: 12,
      queries: [query(`redis_up${CHOSEN}`, "{{instance}}")],
    }),
    states({
      title: "Can agree",
      description:
        "By its own view (`SENTINEL CKQUORUM`). A single one that cannot is cut off; all of them: no failover can happen.",
      mapping: AGREED,
      width: 12,
      queries: [
        query(`min without (message) (redis_sentinel_master_ckquorum_status${CHOSEN})`, "{{instance}}"),
      ],
    }),
    series({
      title: "Sentinels that it finds well",
      description:
        "Itself included, beside those it knows. Fewer well: they are down, or it is cut off. More known than there are: `vedette reset`.",
      queries: [
        query(`redis_sentinel_master_ok_sentinels${CHOSEN}`, "{{instance}} well"),
        query(`redis_sentinel_master_sentinels${CHOSEN}`, "{{instance}} known"),
      ],
    }),
    series({
      title: "Replicas that it finds well",
      description:
        "One of these is promoted should the master fail. Fewer well than known: `vedette status` tells which replica is not.",
      queries: [
        query(`redis_sentinel_master_ok_slaves${CHOSEN}`, "{{instance}} well"),
        query(`redis_sentinel_master_slaves${CHOSEN}`, "{{instance}} known"),
      ],
    }),
    states({
      title: "TILT",
      description:
        "Its clock jumped or it was frozen, so that it acts on nothing for a while. Again and again: its machine is overloaded.",
      mapping: { "0": { text: "normal", color: "green" }, "1": { text: "TILT", color: "red" } },
      width: 12,
      queries: [query(`redis_sentinel_tilt${CHOSEN}`, "{{instance}}")],
    }),
    stat({
      title: "Uptime",
      description: "A Sentinel that restarts again and again has the reason in its log: `vedette logs NODE`.",
      unit: "s",
      show: "value_and_name",
      width: 12,
      height: 6,
      queries: [query(`redis_uptime_in_seconds${CHOSEN}`, "{{instance}}")],
    }),
    series({
      title: "Clients",
      description: "Clients that ask for the master or listen for its moves, and the other Sentinels.",
      queries: [query(`redis_connected_clients${CHOSEN}`, "{{instance}}")],
    }),
    series({
      title: "Commands",
      description:
        "Per second. Many more than one for each client: somebody asks for the master before every command instead of keeping its connection.",
      unit: "ops",
      queries: [query(rate("redis_commands_processed_total", CHOSEN), "{{instance}}")],
    }),
    series({
      title: "Config epoch over time",
      description: "Each step is a move of the master. Steps that nobody asked for: `vedette history`.",
      width: 24,
      height: 6,
      queries: [query(`vedette_config_epoch{job="vedette", ${CLUSTER}}`, "epoch")],
    }),
  ],
};

/** The dashboard of what each Sentinel sees, and whether they agree. */
export const SENTINELS: Board = {
  uid: "vedette-sentinels",
  title: "Redis Sentinels",
  file: "redis-sentinels.json",
  description: "What each Sentinel sees, and whether they could agree on a failover.",
  choice: { job: "redis-sentinel", many: true },
  rows: [AGREEMENT, HEALTH],
};
