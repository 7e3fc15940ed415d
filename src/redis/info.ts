import { parseReportedHost } from "../config/names-and-addresses.ts";

/**
 * Parsers for the `INFO` reply. A missing or invalid field is null, because the fields differ between
 * versions, forks and roles.
 */

/**
 * A parsed `INFO` reply: lowercase section name (`replication`) → field → value. Fields before the first
 * section are under `""`.
 */
export type ParsedInfo = Map<string, Map<string, string>>;

/** Parses the text of an `INFO` reply into sections and fields. Ignores malformed lines. */
export function parseInfo(text: string): ParsedInfo {
  const info: ParsedInfo = new Map();
  let section = "";
  for (const line of truncateErrorStats(text).split(/\r?\n/)) {
    if (line.startsWith("#")) {
      section = line.slice(1).trim().toLowerCase();
      continue;
    }
    const colon = line.indexOf(":");
    if (colon <= 0) continue;
    info.getOrInsertComputed(section, () => new Map()).set(line.slice(0, colon), line.slice(colon + 1));
  }
  return info;
}

const MAX_ERROR_STATS_LENGTH = 16 * 1024;

/** Shortens the `errorstats` section. A script adds a line with each new error code, without a limit in Redis 7.0. */
function truncateErrorStats(text: string): string {
  const start = text.indexOf("# Errorstats");
  if (start === -1) return text;
  const nextSection = text.indexOf("\n#", start);
  const end = nextSection === -1 ? text.length : nextSection;
  if (end - start <= MAX_ERROR_STATS_LENGTH) return text;
  return text.slice(0, text.lastIndexOf("\n", start + MAX_ERROR_STATS_LENGTH) + 1) + text.slice(end + 1);
}

export type ReplicationInfo = ReturnType<typeof getReplicationInfo>;

/**
 * Returns the role, replication IDs, offsets, link state and connected replicas from the `replication`
 * section of `INFO`.
 */
export function getReplicationInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "replication");
  const secondOffset = field.count("second_repl_offset");
  return {
    role: parseRole(field.text("role")),
    replId: field.text("master_replid"),
    /** The previous replication ID, which is still valid for a partial resync. */
    replId2: field.text("master_replid2"),
    /** The last offset under the previous replication ID, in bytes; null if there is no such ID. */
    previousHistoryEnd: secondOffset === null ? null : secondOffset - 1,
    /** The state of the `FAILOVER` command: `no-failover`, `waiting-for-sync` or `failover-in-progress`. */
    failoverState: field.text("master_failover_state"),
    /** `master_repl_offset`, in bytes. */
    masterOffset: field.count("master_repl_offset"),
    /** `slave_repl_offset`, in bytes; null on a master. */
    replicaOffset: field.count("slave_repl_offset"),
    masterHost: parseReportedHost(field.text("master_host")),
    masterPort: field.count("master_port"),
    linkUp: field.oneOf("master_link_status", "up", "down"),
    syncing: field.flag("master_sync_in_progress"),
    /**
     * The progress of a full resync on a replica, in bytes. The total is 0 if the master does not know it.
     */
    syncReadBytes: field.count("master_sync_read_bytes"),
    syncTotalBytes: field.count("master_sync_total_bytes"),
    /** Seconds since the replica last received data from its master; null while the link is down. */
    lastIoSeconds: field.count("master_last_io_seconds_ago"),
    linkDownSeconds: field.count("master_link_down_since_seconds"),
    priority: field.count("slave_priority"),
    maxBacklogBytes: field.count("repl_backlog_size"),
    /**
     * The number of replicas that acknowledged within `min-replicas-max-lag`. Null unless the master sets
     * `min-replicas-to-write`.
     */
    goodReplicas: field.count("min_slaves_good_slaves"),
    replicas: parseConnectedReplicas(info.get("replication") ?? new Map()),
  };
}

function parseRole(role: string | null): "master" | "replica" | null {
  if (role === "master") return role;
  return role === "slave" || role === "replica" ? "replica" : null;
}

/** Parses the master's `slave0:ip=127.0.0.1,port=6380,state=online,offset=42,lag=1` lines. */
function parseConnectedReplicas(fields: ReadonlyMap<string, string>) {
  return [...fields].flatMap(([name, value]) => {
    if (!/^slave\d+$/.test(name)) return [];
    const parts = new Map(value.split(",").map((part) => splitOnce(part, "=")));
    const host = parseReportedHost(parts.get("ip"));
    const port = parseCount(parts.get("port"));
    if (host === null || port === null) return [];
    return {
      host,
      port,
      /** The replication state, such as `online`, `wait_bgsave` or `send_bulk`. */
      state: parts.get("state") ?? "",
      /** The last acknowledged replication offset, in bytes; 0 if the replica has acknowledged nothing. */
      offset: parseCount(parts.get("offset")),
      /** Seconds since the replica's last acknowledgment. */
      lagSeconds: parseCount(parts.get("lag")),
    };
  });
}

/** Valkey comes first, because it also reports a `redis_version`. */
const PRODUCTS = ["Valkey", "Redis"] as const;

export type ServerInfo = ReturnType<typeof getServerInfo>;

/** Returns the product, version and process identity from the `server` section of `INFO`. */
export function getServerInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "server");
  return {
    product: PRODUCTS.find((product) => field.text(`${product.toLowerCase()}_version`) !== null) ?? null,
    // Valkey reports its own version and also the Redis version that it is compatible with.
    version: field.text("valkey_version") ?? field.text("redis_version"),
    /**
     * The build ID, which distinguishes builds of one version, such as a distribution's patched builds.
     * Matches `build=` in `redis-server --version`.
     */
    build: field.text("redis_build_id"),
    runId: field.text("run_id"),
    pid: field.count("process_id"),
    uptimeSeconds: field.count("uptime_in_seconds"),
    /** `standalone`, `sentinel` or `cluster`. Valkey reports it as `server_mode`. */
    mode: field.text("redis_mode") ?? field.text("server_mode"),
  };
}

export type MemoryInfo = ReturnType<typeof getMemoryInfo>;

/** Returns memory usage, the memory limit and the eviction policy from the `memory` section of `INFO`. */
export function getMemoryInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "memory");
  return {
    usedBytes: field.count("used_memory"),
    /** The part of `usedBytes` that the replication backlog takes now. */
    backlogBytes: field.count("mem_replication_backlog"),
    /** The part of `usedBytes` that does not count toward `maxmemory`: the AOF buffer and the replicas' buffers. */
    uncountedBytes: field.count("mem_not_counted_for_evict"),
    peakBytes: field.count("used_memory_peak"),
    rssBytes: field.count("used_memory_rss"),
    /** `maxmemory`; 0 means no limit. */
    maxBytes: field.count("maxmemory"),
    policy: field.text("maxmemory_policy"),
    scriptBytes: field.count("used_memory_scripts"),
  };
}

/** Returns the number of connected clients and the client limit from the `clients` section of `INFO`. */
export function getClientsInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "clients");
  const pausedActions = field.text("paused_actions");
  return {
    connected: field.count("connected_clients"),
    /** `maxclients`; null if the server does not report it, as before Redis 6.2. */
    max: field.count("maxclients"),
    /** True while writes or all commands are paused; null if the server does not report it, as in Redis. */
    isPaused: pausedActions === null ? null : pausedActions !== "none",
  };
}

/**
 * Returns the command rate and the counts of evicted keys, tracked keys, full resyncs and rejected commands from the
 * `stats` section of `INFO`.
 */
export function getStatsInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "stats");
  return {
    opsPerSecond: field.count("instantaneous_ops_per_sec"),
    evictedKeys: field.count("evicted_keys"),
    trackedKeys: field.count("tracking_total_keys"),
    fullResyncs: field.count("sync_full"),
    /** The commands from a master or from the AOF that have failed since the start. */
    rejectedCommands: field.count("unexpected_error_replies"),
  };
}

export type PersistenceInfo = ReturnType<typeof getPersistenceInfo>;

/** Returns the loading, RDB and AOF state from the `persistence` section of `INFO`. */
export function getPersistenceInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "persistence");
  return {
    loading: field.flag("loading"),
    /** The progress of loading the data set: bytes loaded and total bytes. */
    loadedBytes: field.count("loading_loaded_bytes"),
    loadTotalBytes: field.count("loading_total_bytes"),
    aofEnabled: field.flag("aof_enabled"),
    saveInProgress: field.flag("rdb_bgsave_in_progress"),
    /** The progress of a background save: keys saved and total keys. */
    savedKeys: field.count("current_save_keys_processed"),
    saveTotalKeys: field.count("current_save_keys_total"),
    lastSaveOk: field.oneOf("rdb_last_bgsave_status", "ok", "err"),
    /** The durations of the last background save and the last AOF rewrite; null if there was none since the start. */
    lastSaveSeconds: field.count("rdb_last_bgsave_time_sec"),
    lastAofRewriteSeconds: field.count("aof_last_rewrite_time_sec"),
    changesSinceSave: field.count("rdb_changes_since_last_save"),
    aofRewriteInProgress: field.flag("aof_rewrite_in_progress"),
    /** True if an AOF rewrite will start when the current background save finishes. */
    aofRewriteScheduled: field.flag("aof_rewrite_scheduled"),
    /** The number of rewrites that have opened a new incremental file since the start, whether or not they completed. */
    aofRewrites: field.count("aof_rewrites"),
    lastAofWriteOk: field.oneOf("aof_last_write_status", "ok", "err"),
    lastAofRewriteOk: field.oneOf("aof_last_bgrewrite_status", "ok", "err"),
    /** The size of the AOF files plus the unwritten AOF buffer, in bytes. */
    aofBytes: addOrNull(field.count("aof_current_size"), field.count("aof_buffer_length")),
    /** The bytes that the server has not written to its AOF yet; null if the AOF is disabled. */
    aofBufferBytes: field.count("aof_buffer_length"),
    /** The AOF size after the last rewrite, in bytes. A change indicates that the files were rewritten. */
    aofBaseBytes: field.count("aof_base_size"),
  };
}

/**
 * Returns true while a server that started without its AOF has yet to finish the first rewrite. Until then, the
 * files on disk lack every write since that start. Only loading or rewriting an AOF sets `aof_base_size`.
 */
export function isFirstAofPending(info: PersistenceInfo): boolean {
  return info.aofBaseBytes === 0 && (info.aofRewriteInProgress === true || info.aofRewriteScheduled === true);
}

function addOrNull(one: number | null, other: number | null): number | null {
  return one === null || other === null ? null : one + other;
}

/**
 * Returns the key count of each database (`db0` → n) from the `keyspace` section of `INFO`. Empty databases
 * are not listed.
 */
export function getKeyspaceInfo(info: ParsedInfo): Record<string, number> {
  const keys: Record<string, number> = {};
  for (const [name, value] of info.get("keyspace") ?? []) {
    const keyCount = /^db\d+$/.test(name) ? parseCount(/(?:^|,)keys=(\d+)/.exec(value)?.[1]) : null;
    if (keyCount !== null) keys[name] = keyCount;
  }
  return keys;
}

/** Like `getKeyspaceInfo`, but counts only the keys without a TTL. */
export function getLastingKeyCounts(info: ParsedInfo): Record<string, number> {
  const countExpiring = (db: string): number =>
    Number(/\bexpires=(\d+)/.exec(info.get("keyspace")?.get(db) ?? "")?.[1] ?? 0);
  return Object.fromEntries(
    Object.entries(getKeyspaceInfo(info)).map(([db, count]) => [db, count - countExpiring(db)]),
  );
}

/** Returns true if the `keyspace` section of `INFO` reports a key with a TTL. */
export function hasExpiringKeys(info: ParsedInfo): boolean {
  return [...(info.get("keyspace")?.values() ?? [])].some((value) => /\bexpires=[1-9]/.test(value));
}

/** Returns true if the `keyspace` section of `INFO` counts a hash with expiring fields in a database such as `db0`. */
export function hasExpiringFields(info: ParsedInfo, database: string): boolean {
  return /\b(?:subexpiry|keys_with_volatile_items)=[1-9]/.test(info.get("keyspace")?.get(database) ?? "");
}

/**
 * Returns `{ tilt }` from the `sentinel` section of `INFO`. A Sentinel in TILT mode takes no action.
 */
export function getSentinelTiltInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "sentinel");
  return { tilt: field.flag("sentinel_tilt") };
}

export function createFieldReader(info: ParsedInfo, section: string) {
  const fields = info.get(section);
  const text = (name: string): string | null => {
    const value = fields?.get(name);
    return value === undefined || value === "" ? null : value;
  };
  return {
    text,
    count: (name: string) => parseCount(text(name)),
    flag: (name: string) => parseBoolean(text(name), "1", "0"),
    oneOf: (name: string, yes: string, no: string) => parseBoolean(text(name), yes, no),
  };
}

function parseBoolean(value: string | null, yes: string, no: string): boolean | null {
  if (value === yes) return true;
  return value === no ? false : null;
}

/**
 * Parses a non-negative integer, or returns null. Redis reports -1 for "never" and "not applicable", which
 * also becomes null.
 */
function parseCount(value: string | null | undefined): number | null {
  if (value === null || value === undefined || !/^\d+$/.test(value)) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : null;
}

function splitOnce(text: string, separator: string): [string, string] {
  const index = text.indexOf(separator);
  return index < 0 ? [text, ""] : [text.slice(0, index), text.slice(index + 1)];
}
