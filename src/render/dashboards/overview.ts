import { MOVES, PERSISTENCE, REPLICATION } from "./safety.ts";
import { query, series, stat, states, table, type Board, type Row } from "./panel.ts";
import {
  AGREED,
  CLUSTER,
  DATA,
  keysIn,
  ofMaster,
  orNone,
  rate,
  ROLE,
  roleOf,
  SENTINEL,
  STEWARD,
} from "./selectors.ts";

const FIRING = `ALERTS{alertstate="firing", ${CLUSTER}}`;

const STATE: Row = {
  title: "State",
  panels: [
    stat({
      title: "Master",
      description:
        "The node that says it is master. None, or two for longer than a scrape, is an incident: `vedette status`.",
      show: "name",
      width: 6,
      queries: [query(`redis:is_master{${CLUSTER}} == 1`, "{{instance}}")],
    }),
    stat({
      title: "Nodes up",
      description:
        "Redis nodes that answer, of those that Prometheus asks. If fewer answer: `vedette status`.",
      show: "value_and_name",
      width: 5,
      queries: [
        query(`sum by (cluster) (redis_up${DATA} or up${DATA} * 0)`, "up"),
        query(`count by (cluster) (up${DATA})`, "of"),
      ],
    }),
    stat({
      title: "Replicas linked",
      description:
        "As the master counts them. With none a failover has nobody to promote; see which link is down below, then `vedette logs NODE`.",
      thresholds: [
        [null, "red"],
        [1, "green"],
      ],
      queries: [query(`max by (cluster) (${ofMaster(`redis_connected_slaves${DATA}`)})`, "replicas")],
    }),
    stat({
      title: "Sentinel quorum",
      description:
        "Whether the Sentinels can agree on a failover. If not, nobody replaces a master that dies: bring Sentinels back with `vedette up`.",
      mapping: AGREED,
      queries: [
        query(
          `max by (cluster) (min without (message) (redis_sentinel_master_ckquorum_status${SENTINEL}))`,
          "quorum",
        ),
      ],
    }),
    stat({
      title: "Alerts",
      description: "How many fire. `vedette alerts` tells what each means and what to do.",
      width: 2,
      thresholds: [
        [null, "green"],
        [1, "red"],
      ],
      queries: [query(`count by (cluster) (${FIRING}) or max by (cluster) (up{${CLUSTER}}) * 0`, "firing")],
    }),
    stat({
      title: "Failover",
      description:
        "Held: a person stopped failovers, so that a master that dies is not replaced. `vedette resume` lets them go on.",
      width: 3,
      mapping: { "0": { text: "ready", color: "green" }, "1": { text: "held", color: "orange" } },
      queries: [query(`max by (cluster) (vedette_paused${STEWARD})`, "failover")],
    }),
    states({
      title: "Who is master",
      description:
        "The role of each node over time; its name is an address and tells nothing of it. Two green lines at once, or none, is an incident: `vedette history`.",
      mapping: ROLE,
      height: 7,
      queries: [query(roleOf(CLUSTER), "{{instance}}")],
    }),
    table({
      title: "Firing alerts",
      description:
        "What is wrong by the rules of Prometheus, now. docs/monitoring.md has what to do for each.",
      columns: { severity: "severity", alertname: "alert", instance: "node", replica: "replica" },
      queries: [query(orNone(FIRING, "alertname", `up{${CLUSTER}}`))],
    }),
    table({
      title: "Findings",
      description: "What is wrong by the steward, now. `vedette status` has each in words, and what to do.",
      columns: { severity: "severity", code: "finding", node: "node" },
      queries: [query(orNone(`vedette_findings${STEWARD} > 0`, "code", `vedette_build_info${STEWARD}`))],
    }),
  ],
};

const TRAFFIC: Row = {
  title: "Traffic",
  panels: [
    series({
      title: "Commands of clients, whole cluster",
      description:
        "Per second, without what a master sends on to its replicas. A sudden fall means that clients cannot reach their master.",
      unit: "ops",
      queries: [query(`cluster:redis_client_commands:rate1m{${CLUSTER}}`, "all nodes")],
    }),
    series({
      title: "Commands of clients, per node",
      description: "Writes go to the master alone; reads on one node only may overload it while others idle.",
      unit: "ops",
      queries: [query(`redis:client_commands:rate1m{${CLUSTER}}`, "{{instance}}")],
    }),
    series({
      title: "Hit rate",
      description:
        "Lookups that found their key, without a value while nothing is looked up. Low in a cache: it is too small, or keys expire too early.",
      unit: "percentunit",
      max: 1,
      width: 8,
      queries: [query(`cluster:redis_keyspace_hits:ratio_rate5m{${CLUSTER}}`, "all nodes")],
    }),
    series({
      title: "Network in",
      description: "Bytes that nodes receive. On a replica it is mostly the master's stream.",
      unit: "Bps",
      width: 8,
      queries: [query(rate("redis_net_input_bytes_total", DATA), "{{instance}}")],
    }),
    series({
      title: "Network out",
      description:
        "Bytes that nodes send; the master's include its replicas' stream. A plateau may be the limit of the network card.",
      unit: "Bps",
      width: 8,
      queries: [query(rate("redis_net_output_bytes_total", DATA), "{{instance}}")],
    }),
    series({
      title: "Connected clients",
      description:
        "Sentinels are among them. A number that only grows is a leak in somebody's pool: `CLIENT LIST` tells whose.",
      queries: [query(`redis_connected_clients${DATA}`, "{{instance}}")],
    }),
    series({
      title: "Evicted and expired keys",
      description: "Evictions are what a cache is for. In a store they are lost data: raise `maxmemory`.",
      unit: "ops",
      queries: [
        query(rate("redis_evicted_keys_total", DATA), "{{instance}} evicted"),
        query(rate("redis_expired_keys_total", DATA), "{{instance}} expired"),
      ],
    }),
  ],
};

const MEMORY: Row = {
  title: "Memory and keys",
  panels: [
    series({
      title: "Memory",
      description:
        "What data and buffers take. A replica far above its master has clients that read too slowly.",
      unit: "bytes",
      width: 8,
      queries: [query(`redis_memory_used_bytes${DATA}`, "{{instance}}")],
    }),
    series({
      title: "Memory of maxmemory",
      description:
        "At 100 % keys are evicted or writes refused, as `maxmemory-policy` says: raise `maxmemory` before. Nodes without a limit have no line.",
      unit: "percentunit",
      max: 1,
      width: 8,
      queries: [query(`redis:memory_used:ratio{${CLUSTER}}`, "{{instance}}")],
    }),
    series({
      title: "Keys per database",
      description:
        "Of the master, and how many of them have a lifetime. A fall to nothing is a FLUSHALL, or a master that started empty.",
      width: 8,
      queries: [
        query(ofMaster(keysIn("redis_db_keys", CLUSTER)), "{{db}}"),
        query(ofMaster(keysIn("redis_db_keys_expiring", CLUSTER)), "{{db}} with a lifetime"),
      ],
    }),
  ],
};

/** The whole cluster on one page. */
export const OVERVIEW: Board = {
  uid: "vedette-overview",
  title: "Redis Cluster Monitoring",
  file: "redis-cluster.json",
  description: "The whole cluster: who is master, whether a failover could happen, and how it is used.",
  choice: null,
  rows: [STATE, REPLICATION, TRAFFIC, MEMORY, PERSISTENCE, MOVES],
};
