import { parseReportedHost } from "../topology/names.ts";

/** INFO as values. A field that is missing or unreadable is null: what a server says differs between versions, forks and roles. */

/** Section name in lower case (`replication`) → field → value. Fields before any section are in `""`. */
export type ParsedInfo = Map<string, Map<string, string>>;

export function parseInfo(text: string): ParsedInfo {
  const info: ParsedInfo = new Map();
  let section = "";
  for (const line of text.split(/\r?\n/)) {
    if (line.startsWith("#")) {
      section = line.slice(1).trim().toLowerCase();
      continue;
    }
    const colon = line.indexOf(":");
    if (colon <= 0) continue;
    const fields = info.get(section) ?? new Map<string, string>();
    fields.set(line.slice(0, colon), line.slice(colon + 1));
    info.set(section, fields);
  }
  return info;
}

export type ReplicationInfo = ReturnType<typeof getReplicationInfo>;

export function getReplicationInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "replication");
  return {
    role: parseRole(field.text("role")),
    replId: field.text("master_replid"),
    /** The previous history's id, which a partial resync may still use. */
    replId2: field.text("master_replid2"),
    /** `master_repl_offset`, bytes. */
    masterOffset: field.count("master_repl_offset"),
    /** `slave_repl_offset`, bytes; null on a master. */
    replicaOffset: field.count("slave_repl_offset"),
    masterHost: parseReportedHost(field.text("master_host")),
    masterPort: field.count("master_port"),
    linkUp: field.oneOf("master_link_status", "up", "down"),
    syncing: field.flag("master_sync_in_progress"),
    /** Of the copy that a replica receives: bytes. The whole is 0 when the master does not know it. */
    syncReadBytes: field.count("master_sync_read_bytes"),
    syncTotalBytes: field.count("master_sync_total_bytes"),
    /** Seconds since the replica heard from its master; null while the link is down. */
    lastIoSeconds: field.count("master_last_io_seconds_ago"),
    linkDownSeconds: field.count("master_link_down_since_seconds"),
    priority: field.count("slave_priority"),
    /** Those that have acknowledged within `min-replicas-max-lag`; a master that demands none does not count them. */
    goodReplicas: field.count("min_slaves_good_slaves"),
    replicas: parseConnectedReplicas(info.get("replication") ?? new Map()),
  };
}

function parseRole(role: string | null): "master" | "replica" | null {
  if (role === "master") return role;
  return role === "slave" || role === "replica" ? "replica" : null;
}

/** Reads the master's `slave0:ip=127.0.0.1,port=6380,state=online,offset=42,lag=1` lines. */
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
      /** `online`, `wait_bgsave`, `send_bulk`, … */
      state: parts.get("state") ?? "",
      /** Seconds since its last acknowledgement. */
      lagSeconds: parseCount(parts.get("lag")),
    };
  });
}

/** Valkey comes first, because it also reports a `redis_version`. */
const PRODUCTS = ["Valkey", "Redis"] as const;

export type ServerInfo = ReturnType<typeof getServerInfo>;

export function getServerInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "server");
  return {
    product: PRODUCTS.find((product) => field.text(`${product.toLowerCase()}_version`) !== null) ?? null,
    // Valkey reports the Redis version it is compatible with beside its own.
    version: field.text("valkey_version") ?? field.text("redis_version"),
    /** Tells two builds of one version apart, such as a distribution's repairs: `build=` of `redis-server --version`. */
    build: field.text("redis_build_id"),
    runId: field.text("run_id"),
    pid: field.count("process_id"),
    uptimeSeconds: field.count("uptime_in_seconds"),
    /** `standalone`, `sentinel` or `cluster`. */
    mode: field.text("redis_mode"),
  };
}

export type MemoryInfo = ReturnType<typeof getMemoryInfo>;

export function getMemoryInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "memory");
  return {
    usedBytes: field.count("used_memory"),
    rssBytes: field.count("used_memory_rss"),
    /** 0 = no limit. */
    maxBytes: field.count("maxmemory"),
    policy: field.text("maxmemory_policy"),
    scriptBytes: field.count("used_memory_scripts"),
  };
}

export function getClientsInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "clients");
  return {
    connected: field.count("connected_clients"),
    /** `maxclients`; null where the server does not tell, as before Redis 6.2. */
    max: field.count("maxclients"),
  };
}

export function getStatsInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "stats");
  return {
    opsPerSecond: field.count("instantaneous_ops_per_sec"),
    evictedKeys: field.count("evicted_keys"),
    trackedKeys: field.count("tracking_total_keys"),
    fullResyncs: field.count("sync_full"),
  };
}

export type PersistenceInfo = ReturnType<typeof getPersistenceInfo>;

export function getPersistenceInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "persistence");
  return {
    loading: field.flag("loading"),
    /** While it loads, and of how many: bytes. */
    loadedBytes: field.count("loading_loaded_bytes"),
    loadTotalBytes: field.count("loading_total_bytes"),
    aofEnabled: field.flag("aof_enabled"),
    saveInProgress: field.flag("rdb_bgsave_in_progress"),
    /** While it saves in the background, and of how many: keys. */
    savedKeys: field.count("current_save_keys_processed"),
    saveTotalKeys: field.count("current_save_keys_total"),
    lastSaveOk: field.oneOf("rdb_last_bgsave_status", "ok", "err"),
    /** Seconds since the epoch. */
    lastSaveTime: field.count("rdb_last_save_time"),
    changesSinceSave: field.count("rdb_changes_since_last_save"),
    aofRewriteInProgress: field.flag("aof_rewrite_in_progress"),
    /** It begins when a save that is under way has ended. */
    aofRewriteScheduled: field.flag("aof_rewrite_scheduled"),
    lastAofWriteOk: field.oneOf("aof_last_write_status", "ok", "err"),
    lastAofRewriteOk: field.oneOf("aof_last_bgrewrite_status", "ok", "err"),
    /** Of the append-only files with what is about to be written to them: bytes. */
    aofBytes: addOrNull(field.count("aof_current_size"), field.count("aof_buffer_length")),
    /** The same when they were last written anew, which tells one layout of theirs from the next. */
    aofBaseBytes: field.count("aof_base_size"),
  };
}

function addOrNull(one: number | null, other: number | null): number | null {
  return one === null || other === null ? null : one + other;
}

/** Keys per database, `db0` → n, from `db0:keys=1,expires=0,avg_ttl=0`. Empty databases are not listed. */
export function getKeyspaceInfo(info: ParsedInfo): Record<string, number> {
  const keys: Record<string, number> = {};
  for (const [name, value] of info.get("keyspace") ?? []) {
    const keyCount = /^db\d+$/.test(name) ? parseCount(/(?:^|,)keys=(\d+)/.exec(value)?.[1]) : null;
    if (keyCount !== null) keys[name] = keyCount;
  }
  return keys;
}

/** The state that a Sentinel reports for itself. In TILT it acts on nothing. */
export function getSentinelInfo(info: ParsedInfo) {
  const field = createFieldReader(info, "sentinel");
  return { tilt: field.flag("sentinel_tilt") };
}

function createFieldReader(info: ParsedInfo, section: string) {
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

/** A whole number ≥ 0. Redis writes -1 for "never" and "not now", which is null here. */
function parseCount(value: string | null | undefined): number | null {
  if (value === null || value === undefined || !/^\d+$/.test(value)) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : null;
}

function splitOnce(text: string, separator: string): [string, string] {
  const index = text.indexOf(separator);
  return index < 0 ? [text, ""] : [text.slice(0, index), text.slice(index + 1)];
}
