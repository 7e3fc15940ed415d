/**
 * The known redis.conf and sentinel.conf directives. The tables define how a value is converted to
 * configuration lines, and supply names for editor completion and typo suggestions. They cannot validate
 * values: only the server can do that, in a config dry run.
 */

/**
 * How a directive's value in `vedette.yaml` is rendered: `word` is one argument, `line` is several arguments
 * on one line, and `lines` is several lines with several arguments each.
 */
type DirectiveShape = "word" | "line" | "lines";

const MULTI_ARG_DIRECTIVES = `bind io-threads-client-types latency-tracking-info-percentiles oom-score-adj-values replicaof shutdown-on-sigint
  shutdown-on-sigterm`;

const REPEATABLE_DIRECTIVES = "client-output-buffer-limit include loadmodule rename-command role save user";

/** Directives that take one argument, from config.c in Redis 7.0. */
const SINGLE_ARG_DIRECTIVES = `acl-pubsub-default aclfile acllog-max-len active-defrag-cycle-max active-defrag-cycle-min
  active-defrag-ignore-bytes active-defrag-max-scan-fields active-defrag-threshold-lower
  active-defrag-threshold-upper active-expire-effort activedefrag activerehashing always-show-logo
  aof-disable-auto-gc aof-load-truncated aof-rewrite-incremental-fsync aof-timestamp-enabled
  aof-use-rdb-preamble aof_rewrite_cpulist appenddirname appendfilename appendfsync appendonly
  auto-aof-rewrite-min-size auto-aof-rewrite-percentage bgsave_cpulist bind-source-addr bio_cpulist
  busy-reply-threshold client-query-buffer-limit cluster-allow-pubsubshard-when-down
  cluster-allow-reads-when-down cluster-allow-replica-migration cluster-announce-bus-port
  cluster-announce-hostname cluster-announce-ip cluster-announce-port cluster-announce-tls-port
  cluster-config-file cluster-enabled cluster-link-sendbuf-limit cluster-migration-barrier
  cluster-node-timeout cluster-port cluster-preferred-endpoint-type cluster-replica-no-failover
  cluster-replica-validity-factor cluster-require-full-coverage crash-log-enabled crash-memcheck-enabled
  daemonize databases dbfilename dir disable-thp dynamic-hz enable-debug-command enable-module-command
  enable-protected-configs hash-max-listpack-entries hash-max-listpack-value hll-sparse-max-bytes hz
  ignore-warnings io-threads io-threads-do-reads jemalloc-bg-thread latency-monitor-threshold
  latency-tracking lazyfree-lazy-eviction lazyfree-lazy-expire lazyfree-lazy-server-del
  lazyfree-lazy-user-del lazyfree-lazy-user-flush lfu-decay-time lfu-log-factor list-compress-depth
  list-max-listpack-size logfile loglevel masterauth masteruser maxclients maxmemory maxmemory-clients
  maxmemory-eviction-tenacity maxmemory-policy maxmemory-samples min-replicas-max-lag
  min-replicas-to-write no-appendfsync-on-rewrite notify-keyspace-events oom-score-adj pidfile port
  proc-title-template propagation-error-behavior protected-mode proto-max-bulk-len rdb-del-sync-files
  rdb-save-incremental-fsync rdbchecksum rdbcompression repl-backlog-size repl-backlog-ttl
  repl-disable-tcp-nodelay repl-diskless-load repl-diskless-sync repl-diskless-sync-delay
  repl-diskless-sync-max-replicas repl-ping-replica-period repl-timeout replica-announce-ip
  replica-announce-port replica-announced replica-ignore-disk-write-errors replica-ignore-maxmemory
  replica-lazy-flush replica-priority replica-read-only replica-serve-stale-data requirepass
  sanitize-dump-payload server_cpulist set-max-intset-entries set-proc-title shutdown-timeout
  slowlog-log-slower-than slowlog-max-len socket-mark-id stop-writes-on-bgsave-error stream-node-max-bytes
  stream-node-max-entries supervised syslog-enabled syslog-facility syslog-ident tcp-backlog tcp-keepalive
  timeout tls-auth-clients tls-ca-cert-dir tls-ca-cert-file tls-cert-file tls-ciphers tls-ciphersuites
  tls-client-cert-file tls-client-key-file tls-client-key-file-pass tls-cluster tls-dh-params-file
  tls-key-file tls-key-file-pass tls-port tls-prefer-server-ciphers tls-protocols tls-replication
  tls-session-cache-size tls-session-cache-timeout tls-session-caching tracking-table-max-keys unixsocket
  unixsocketperm zset-max-listpack-entries zset-max-listpack-value`;

/** Maps the legacy directive names that Redis still accepts to the current names, which Vedette writes. */
const ALIASES: Record<string, string> = {
  "cluster-slave-no-failover": "cluster-replica-no-failover",
  "cluster-slave-validity-factor": "cluster-replica-validity-factor",
  "hash-max-ziplist-entries": "hash-max-listpack-entries",
  "hash-max-ziplist-value": "hash-max-listpack-value",
  "list-max-ziplist-size": "list-max-listpack-size",
  "lua-time-limit": "busy-reply-threshold",
  "min-slaves-max-lag": "min-replicas-max-lag",
  "min-slaves-to-write": "min-replicas-to-write",
  "repl-ping-slave-period": "repl-ping-replica-period",
  "slave-announce-ip": "replica-announce-ip",
  "slave-announce-port": "replica-announce-port",
  "slave-ignore-maxmemory": "replica-ignore-maxmemory",
  "slave-lazy-flush": "replica-lazy-flush",
  "slave-priority": "replica-priority",
  "slave-read-only": "replica-read-only",
  "slave-serve-stale-data": "replica-serve-stale-data",
  slaveof: "replicaof",
  "zset-max-ziplist-entries": "zset-max-listpack-entries",
  "zset-max-ziplist-value": "zset-max-listpack-value",
};

/**
 * Keys of `sentinel.config` that are rendered as `sentinel KEY …` lines. Lines of keys with `named: true`
 * include the master name.
 */
const SENTINEL_DIRECTIVES: Record<string, { shape: DirectiveShape; named: boolean }> = {
  "announce-hostnames": { shape: "word", named: false },
  "client-reconfig-script": { shape: "word", named: true },
  "deny-scripts-reconfig": { shape: "word", named: false },
  "master-reboot-down-after-period": { shape: "word", named: true },
  "notification-script": { shape: "word", named: true },
  "rename-command": { shape: "lines", named: true },
  "resolve-hostnames": { shape: "word", named: false },
  "tls-verify-hostnames": { shape: "word", named: false },
};

export type ConfFileKind = "redis" | "sentinel";

let tables: Record<ConfFileKind, Map<string, DirectiveShape>> | null = null;

function getDirectiveTables(): Record<ConfFileKind, Map<string, DirectiveShape>> {
  if (tables !== null) return tables;
  const redis = new Map<string, DirectiveShape>();
  for (const name of SINGLE_ARG_DIRECTIVES.split(/\s+/)) redis.set(name, "word");
  for (const name of MULTI_ARG_DIRECTIVES.split(/\s+/)) redis.set(name, "line");
  for (const name of REPEATABLE_DIRECTIVES.split(/\s+/)) redis.set(name, "lines");
  const sentinel = new Map(redis);
  for (const [name, { shape }] of Object.entries(SENTINEL_DIRECTIVES)) sentinel.set(name, shape);
  tables = { redis, sentinel };
  return tables;
}

/** Returns a directive's name in lowercase, with a legacy alias replaced by the current name. */
export function normalizeDirectiveName(name: string): string {
  const lower = name.toLowerCase();
  return Object.hasOwn(ALIASES, lower) ? (ALIASES[lower] ?? lower) : lower;
}

/**
 * Returns how a directive's value is rendered, or null for an unknown directive, such as one from a module or
 * a newer Redis version.
 */
export function getDirectiveValueFormat(file: ConfFileKind, name: string): DirectiveShape | null {
  return getDirectiveTables()[file].get(name) ?? null;
}

/** Returns the names of all known directives of redis.conf or sentinel.conf. */
export function listKnownDirectives(file: ConfFileKind): string[] {
  return [...getDirectiveTables()[file].keys()];
}

/**
 * Returns a directive's syntax in sentinel.conf: `named` for `sentinel KEY <master name> …`, `global` for
 * `sentinel KEY …`, and otherwise `plain`.
 */
export function getSentinelDirectiveForm(name: string): "plain" | "named" | "global" {
  const entry = Object.hasOwn(SENTINEL_DIRECTIVES, name) ? SENTINEL_DIRECTIVES[name] : undefined;
  if (entry === undefined) return "plain";
  return entry.named ? "named" : "global";
}
