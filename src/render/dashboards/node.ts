import { maxClients } from "../recording-rules.ts";
import { NODE_PERSISTENCE, NODE_REPLICATION } from "./safety.ts";
import { query, series, share, stat, states, type Board, type Row } from "./panel.ts";
import { keysIn, NODE, OF_NODE, rate, ROLE, roleOf } from "./selectors.ts";

/** The selector of the steward's metrics about a node. */
const OWN = '{job="vedette", cluster="$cluster", node=~"$node"}';

const STATE: Row = {
  title: "State",
  panels: [
    stat({
      title: "Role",
      description: "What the node says it is, now. Down: `vedette status`, then `vedette logs NODE`.",
      mapping: ROLE,
      width: 5,
      queries: [query(roleOf(NODE), "{{instance}}")],
    }),
    stat({
      title: "Uptime",
      description:
        "A low value that nobody caused tells of a crash: `vedette history` has when the node ended, and how.",
      unit: "s",
      width: 5,
      queries: [query(`redis_uptime_in_seconds${OF_NODE}`, "{{instance}}")],
    }),
    stat({
      title: "Version",
      description: "Of Redis. Nodes of one cluster should have the same; replicas are upgraded first.",
      show: "name",
      queries: [query(`redis_instance_info${OF_NODE}`, "{{redis_version}}")],
    }),
    share({
      title: "Memory of maxmemory",
      description:
        "At 100 % keys are evicted or writes refused: raise `maxmemory` before. Without a limit it has no value.",
      queries: [query(`redis:memory_used:ratio{${NODE}}`, "{{instance}}")],
    }),
    share({
      title: "Clients of maxclients",
      description: "At 100 % connections are refused, those of Sentinels too. Find who leaks: `CLIENT LIST`.",
      queries: [
        query(
          `max by (cluster, instance) (redis_connected_clients${OF_NODE}) / ${maxClients(', cluster="$cluster"')}`,
          "{{instance}}",
        ),
      ],
    }),
    states({
      title: "Role over time",
      description: "Master, replica or down. Changes that nobody asked for are in `vedette history`.",
      mapping: ROLE,
      height: 4,
      queries: [query(roleOf(NODE), "{{instance}}")],
    }),
  ],
};

const COMMANDS: Row = {
  title: "Commands",
  panels: [
    series({
      title: "Commands by type",
      description:
        "The ten most frequent ones, per second. On a replica writes come from its master, not from clients.",
      unit: "ops",
      queries: [query(`topk(10, ${rate("redis_commands_total", OF_NODE)})`, "{{cmd}}")],
    }),
    series({
      title: "Time per command",
      description:
        "The ten slowest on average. Redis runs one at a time, so a slow one holds up all others: `vedette monitor` shows it with its arguments.",
      unit: "s",
      queries: [
        query(
          `topk(10, ${rate("redis_commands_duration_seconds_total", OF_NODE)} / (${rate("redis_commands_total", OF_NODE)} > 0))`,
          "{{cmd}}",
        ),
      ],
    }),
    series({
      title: "CPU",
      description: "Of one core: Redis works mostly on one, and near 100 % it can do no more. Spread reads.",
      unit: "percentunit",
      width: 8,
      queries: [
        query(rate("redis_cpu_user_seconds_total", OF_NODE), "user"),
        query(rate("redis_cpu_sys_seconds_total", OF_NODE), "system"),
      ],
    }),
    series({
      title: "Slow commands",
      description:
        "How many new ones the slow log got (`slowlog-log-slower-than`). `vedette monitor` shows which they were.",
      width: 8,
      queries: [query(`clamp_min(delta(vedette_slowlog_last_id${OWN}[$__rate_interval]), 0)`, "new")],
    }),
    series({
      title: "Length of the slow log",
      description: "It keeps the last `slowlog-max-len` commands; when it is full, older ones are gone.",
      width: 8,
      queries: [query(`redis_slowlog_length${OF_NODE}`, "entries")],
    }),
  ],
};

const USE: Row = {
  title: "Memory, clients and keys",
  panels: [
    series({
      title: "Memory",
      description:
        "What Redis uses, what the machine gives for it (resident), and the limit. Resident far above used is fragmentation or a recent peak.",
      unit: "bytes",
      queries: [
        query(`redis_memory_used_bytes${OF_NODE}`, "used"),
        query(`redis_memory_used_rss_bytes${OF_NODE}`, "resident"),
        query(`redis_memory_max_bytes${OF_NODE}`, "maxmemory"),
      ],
    }),
    series({
      title: "Fragmentation",
      description:
        "Resident by used memory. Above 1.5 with much data, turn on `activedefrag`; below 1 the machine swaps, which is far worse.",
      unit: "none",
      queries: [query(`redis_mem_fragmentation_ratio${OF_NODE}`, "ratio")],
    }),
    series({
      title: "Clients",
      description:
        "Blocked ones wait in commands such as BLPOP, as they should. Refused ones found `maxclients` reached.",
      width: 8,
      queries: [
        query(`redis_connected_clients${OF_NODE}`, "connected"),
        query(`redis_blocked_clients${OF_NODE}`, "blocked"),
        query(`increase(redis_rejected_connections_total${OF_NODE}[$__rate_interval])`, "refused"),
      ],
    }),
    series({
      title: "Network",
      description:
        "Bytes per second. What goes out of a master includes its replicas' stream; a plateau may be the network's limit.",
      unit: "Bps",
      width: 8,
      queries: [
        query(rate("redis_net_input_bytes_total", OF_NODE), "in"),
        query(rate("redis_net_output_bytes_total", OF_NODE), "out"),
      ],
    }),
    series({
      title: "Lookups",
      description:
        "Reads that found their key, and that did not. Many that did not: a cache that is too small, or keys that expire too early.",
      unit: "ops",
      width: 8,
      queries: [
        query(rate("redis_keyspace_hits_total", OF_NODE), "found"),
        query(rate("redis_keyspace_misses_total", OF_NODE), "not found"),
      ],
    }),
    series({
      title: "Keys",
      description:
        "Per database, and how many of them have a lifetime. A replica that differs from its master for long does not follow it.",
      queries: [
        query(keysIn("redis_db_keys", NODE), "{{db}}"),
        query(keysIn("redis_db_keys_expiring", NODE), "{{db}} with a lifetime"),
      ],
    }),
    series({
      title: "Evicted and expired keys",
      description: "Evictions are what a cache is for. In a store they are lost data: raise `maxmemory`.",
      unit: "ops",
      queries: [
        query(rate("redis_evicted_keys_total", OF_NODE), "evicted"),
        query(rate("redis_expired_keys_total", OF_NODE), "expired"),
      ],
    }),
  ],
};

/** One node, whatever its role is at the time. */
export const NODE_BOARD: Board = {
  uid: "vedette-node",
  title: "Redis Node",
  file: "redis-node.json",
  description: "One Redis node: its role, what it does and what it has.",
  choice: { job: "redis", many: false },
  rows: [STATE, COMMANDS, USE, NODE_PERSISTENCE, NODE_REPLICATION],
};
