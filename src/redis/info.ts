import { toldHost } from "../topology/names.ts";

/** INFO as values. A field that is missing or unreadable is null: what a server says differs between versions, forks and roles. */

/** Section name in lower case (`replication`) → field → value. Fields before any section are in `""`. */
export type Info = Map<string, Map<string, string>>;

export function parseInfo(text: string): Info {
  const info: Info = new Map();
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

export type ReplicationInfo = ReturnType<typeof replicationInfo>;

export function replicationInfo(info: Info) {
  const field = reader(info, "replication");
  return {
    role: roleOf(field.text("role")),
    replId: field.text("master_replid"),
    /** The previous history's id, which a partial resync may still use. */
    replId2: field.text("master_replid2"),
    /** `master_repl_offset`, bytes. */
    masterOffset: field.count("master_repl_offset"),
    /** `slave_repl_offset`, bytes; null on a master. */
    replicaOffset: field.count("slave_repl_offset"),
    masterHost: toldHost(field.text("master_host")),
    masterPort: field.count("master_port"),
    linkUp: field.oneOf("master_link_status", "up", "down"),
    syncing: field.flag("master_sync_in_progress"),
    /** Of the copy that a replica receives: bytes. The whole is 0 when the master does not know it. */
    copiedBytes: field.count("master_sync_read_bytes"),
    copyBytes: field.count("master_sync_total_bytes"),
    /** Seconds since the replica heard from its master; null while the link is down. */
    lastIoSeconds: field.count("master_last_io_seconds_ago"),
    linkDownSeconds: field.count("master_link_down_since_seconds"),
    priority: field.count("slave_priority"),
    /** Those that have acknowledged within `min-replicas-max-lag`; a master that demands none does not count them. */
    goodReplicas: field.count("min_slaves_good_slaves"),
    replicas: listedReplicas(info.get("replication") ?? new Map()),
  };
}

function roleOf(told: string | null): "master" | "replica" | null {
  if (told === "master") return told;
  return told === "slave" || told === "replica" ? "replica" : null;
}

/** Reads the master's `slave0:ip=127.0.0.1,port=6380,state=online,offset=42,lag=1` lines. */
function listedReplicas(fields: ReadonlyMap<string, string>) {
  return [...fields].flatMap(([name, value]) => {
    if (!/^slave\d+$/.test(name)) return [];
    const parts = new Map(value.split(",").map((part) => split(part, "=")));
    const host = toldHost(parts.get("ip"));
    const port = count(parts.get("port"));
    if (host === null || port === null) return [];
    return {
      host,
      port,
      /** `online`, `wait_bgsave`, `send_bulk`, … */
      state: parts.get("state") ?? "",
      /** Seconds since its last acknowledgement. */
      lagSeconds: count(parts.get("lag")),
    };
  });
}

/** Valkey comes first, because it also reports a `redis_version`. */
const PRODUCTS = ["Valkey", "Redis"] as const;

export type ServerInfo = ReturnType<typeof serverInfo>;

export function serverInfo(info: Info) {
  const field = reader(info, "server");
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

export type MemoryInfo = ReturnType<typeof memoryInfo>;

export function memoryInfo(info: Info) {
  const field = reader(info, "memory");
  return {
    usedBytes: field.count("used_memory"),
    rssBytes: field.count("used_memory_rss"),
    /** 0 = no limit. */
    maxBytes: field.count("maxmemory"),
    policy: field.text("maxmemory_policy"),
    scriptBytes: field.count("used_memory_scripts"),
  };
}

export function clientsInfo(info: Info) {
  const field = reader(info, "clients");
  return {
    connected: field.count("connected_clients"),
    /** `maxclients`; null where the server does not tell, as before Redis 6.2. */
    max: field.count("maxclients"),
  };
}

export function statsInfo(info: Info) {
  const field = reader(info, "stats");
  return {
    opsPerSecond: field.count("instantaneous_ops_per_sec"),
    evictedKeys: field.count("evicted_keys"),
    trackedKeys: field.count("tracking_total_keys"),
    fullResyncs: field.count("sync_full"),
  };
}

export type PersistenceInfo = ReturnType<typeof persistenceInfo>;

export function persistenceInfo(info: Info) {
  const field = reader(info, "persistence");
  return {
    loading: field.flag("loading"),
    /** While it loads, and of how many: bytes. */
    loadedBytes: field.count("loading_loaded_bytes"),
    loadBytes: field.count("loading_total_bytes"),
    aofEnabled: field.flag("aof_enabled"),
    saveInProgress: field.flag("rdb_bgsave_in_progress"),
    /** While it saves in the background, and of how many: keys. */
    savedKeys: field.count("current_save_keys_processed"),
    saveKeys: field.count("current_save_keys_total"),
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
    aofBytes: sum(field.count("aof_current_size"), field.count("aof_buffer_length")),
    /** The same when they were last written anew, which tells one layout of theirs from the next. */
    aofRewrittenBytes: field.count("aof_base_size"),
  };
}

function sum(one: number | null, other: number | null): number | null {
  return one === null || other === null ? null : one + other;
}

/** Keys per database, `db0` → n, from `db0:keys=1,expires=0,avg_ttl=0`. Empty databases are not listed. */
export function keyspaceInfo(info: Info): Record<string, number> {
  const keys: Record<string, number> = {};
  for (const [name, value] of info.get("keyspace") ?? []) {
    const found = /^db\d+$/.test(name) ? count(/(?:^|,)keys=(\d+)/.exec(value)?.[1]) : null;
    if (found !== null) keys[name] = found;
  }
  return keys;
}

/** The state that a Sentinel reports for itself. In TILT it acts on nothing. */
export function sentinelInfo(info: Info) {
  const field = reader(info, "sentinel");
  return { tilt: field.flag("sentinel_tilt") };
}

function reader(info: Info, section: string) {
  const fields = info.get(section);
  const text = (name: string): string | null => {
    const value = fields?.get(name);
    return value === undefined || value === "" ? null : value;
  };
  return {
    text,
    count: (name: string) => count(text(name)),
    flag: (name: string) => either(text(name), "1", "0"),
    oneOf: (name: string, yes: string, no: string) => either(text(name), yes, no),
  };
}

function either(value: string | null, yes: string, no: string): boolean | null {
  if (value === yes) return true;
  return value === no ? false : null;
}

/** A whole number ≥ 0. Redis writes -1 for "never" and "not now", which is null here. */
function count(value: string | null | undefined): number | null {
  if (value === null || value === undefined || !/^\d+$/.test(value)) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : null;
}

function split(text: string, separator: string): [string, string] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}
