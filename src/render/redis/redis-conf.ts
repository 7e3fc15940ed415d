import type { RedisNode, Topology } from "../../config/topology.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import {
  renderConfHeader,
  renderConfSections,
  createConfLine,
  listCommonConfLines,
  formatConfPath,
  TLS_DIRECTIVE_NAMES,
  type ConfRenderOptions,
} from "./conf-layout.ts";
import { listStaticDirectives } from "../../config/additional-users.ts";

/**
 * Renders the redis.conf for a node's first start.
 *
 * It has no password, which the runtime adds to the working copy, and no `logfile` or `pidfile`, because the
 * runtime manages the process. It refers to the initial master; the current master is determined at each
 * start.
 */
export function renderRedisConf(
  topology: Topology,
  node: RedisNode,
  options: ConfRenderOptions = {},
): string {
  const isInitialMaster = topology.redis.nodes[0].id === node.id;
  const title = `${node.id}: redis.conf for ${isInitialMaster ? "the initial master" : "a replica"} of cluster ${topology.name}`;
  const lines = listRedisConfLines(topology, node, options);
  return renderConfSections(renderConfHeader(topology, title, options), lines, SECTIONS, DIRECTIVE_COMMENTS);
}

/** Returns the directives of a node's redis.conf, without comments or sections. */
export function listRedisConfLines(
  topology: Topology,
  node: RedisNode,
  options: ConfRenderOptions = {},
): ConfLine[] {
  const [master] = topology.redis.nodes;
  const announcement = [
    createConfLine("replica-announce-ip", node.host),
    createConfLine("replica-announce-port", String(node.port)),
  ];
  return [
    ...listCommonConfLines(topology, node, options),
    createConfLine("dir", formatConfPath(topology, node.dataDir, options)),
    ...(node.id === master.id ? [] : [createConfLine("replicaof", master.host, String(master.port))]),
    ...(node.announceOrigin ? announcement : []),
    ...listStaticDirectives(node).map(({ name, args }) => createConfLine(name, ...args)),
  ];
}

const SECTIONS = [
  [
    "network",
    `bind port ${TLS_DIRECTIVE_NAMES} protected-mode unixsocket unixsocketperm tcp-backlog tcp-keepalive timeout maxclients`,
  ],
  ["process", "daemonize loglevel loadmodule io-threads io-threads-do-reads"],
  [
    "persistence",
    `dir appendonly appendfsync aof-use-rdb-preamble no-appendfsync-on-rewrite auto-aof-rewrite-percentage
    auto-aof-rewrite-min-size appendfilename appenddirname save dbfilename rdbcompression rdbchecksum
    stop-writes-on-bgsave-error`,
  ],
  [
    "memory",
    `maxmemory maxmemory-policy maxmemory-samples maxmemory-clients lazyfree-lazy-eviction lazyfree-lazy-expire
    lazyfree-lazy-server-del lazyfree-lazy-user-del lazyfree-lazy-user-flush activedefrag`,
  ],
  [
    "replication",
    `replicaof replica-announce-ip replica-announce-port repl-backlog-size repl-backlog-ttl repl-diskless-sync
    repl-diskless-sync-delay repl-diskless-sync-max-replicas repl-timeout repl-ping-replica-period
    client-output-buffer-limit replica-read-only replica-serve-stale-data replica-priority
    min-replicas-to-write min-replicas-max-lag`,
  ],
  ["monitoring", "slowlog-log-slower-than slowlog-max-len latency-monitor-threshold latency-tracking"],
  ["other directives from vedette.yaml", ""],
] as const;

const DIRECTIVE_COMMENTS: Record<string, string> = {
  dir: "The directory for RDB and append-only files.",
  appendonly:
    "Log every write to the append-only file. appendfsync sets how often the file is flushed to disk.",
  "maxmemory-policy":
    "The behavior at maxmemory: noeviction rejects writes, and the other policies evict keys.",
  replicaof: "The initial master. At each start, Vedette queries the Sentinels for the current master.",
  "repl-backlog-size":
    "How much a replica can miss without needing a full resync. The Redis default (1mb) fills quickly under load.",
  "repl-diskless-sync-delay":
    "How long to wait for more replicas before a full resync. The Redis default (5s) slows every initial sync.",
  "repl-diskless-sync-max-replicas": "Start the full resync immediately when this many replicas are waiting.",
  "min-replicas-to-write":
    "The master rejects writes if fewer replicas than this are within min-replicas-max-lag seconds. This limits\nthe writes that a partitioned master can lose. 0 disables the check.",
};
