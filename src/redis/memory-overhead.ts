import { createFieldReader, getServerInfo, type ParsedInfo } from "./info.ts";

/**
 * The least memory that the server's own tables take for one entry, in bytes. `INFO` reports only the number of entries.
 * Measured with names of 10 bytes on Redis 7.0, Redis 8.8 and Valkey 9.1, without the share in `mem_clients_normal`.
 */
const ENTRY_BYTES = {
  subscription: 165,
  trackedKey: 90,
  /** Each further client that has read a tracked key. It remains after the client has disconnected. */
  trackedReader: 42,
  trackedPrefix: 130,
  watchedKey: 115,
  blockingKey: 175,
};

/**
 * Returns the parts of `used_memory` other than keys, in bytes (getMemoryOverheadData in object.c). Redis 7.0 does not count
 * watched and blocking keys.
 *
 * @param info needs the sections `server`, `clients`, `memory` and `stats`
 */
export function getMemoryOverheadInfo(info: ParsedInfo) {
  const read = (section: string, name: string): number => createFieldReader(info, section).count(name) ?? 0;
  const readLua = (name: string): number => (isLuaMemoryCounted(info) ? read("memory", name) : 0);
  const reported = {
    clients: read("memory", "mem_clients_normal"),
    backlog: read("memory", "mem_replication_backlog"),
    replicas: read("memory", "mem_clients_slaves"),
    aof: read("memory", "mem_aof_buffer"),
    scripts: read("memory", "used_memory_scripts_eval") + readLua("used_memory_vm_eval"),
    functions: read("memory", "used_memory_functions") + readLua("used_memory_vm_functions"),
    startup: read("memory", "used_memory_startup"),
  };
  const sum = Object.values(reported).reduce((total, bytes) => total + bytes);
  return {
    ...reported,
    tables: Math.max(0, read("memory", "used_memory_overhead") - sum),
    ...estimateClientTables((name) => read("stats", name) + read("clients", name)),
  };
}

/**
 * Estimates the server's tables of what clients subscribe to, track, watch and wait for, in bytes.
 * @param read returns a field of `INFO`, or 0
 */
export function estimateClientTables(read: (name: string) => number) {
  const { subscription, trackedKey, trackedReader, trackedPrefix, watchedKey, blockingKey } = ENTRY_BYTES;
  const trackedKeys = read("tracking_total_keys");
  return {
    subscriptions:
      subscription * (read("pubsub_channels") + read("pubsub_patterns") + read("pubsubshard_channels")),
    tracking:
      trackedKey * trackedKeys +
      trackedReader * Math.max(0, read("tracking_total_items") - trackedKeys) +
      trackedPrefix * read("tracking_total_prefixes"),
    watchedKeys: watchedKey * read("total_watched_keys"),
    blockingKeys: blockingKey * read("total_blocking_keys"),
  };
}

/** Since Redis 7.4, Lua allocates through the server, so its memory counts toward `maxmemory`. In Valkey, it does not. */
function isLuaMemoryCounted(info: ParsedInfo): boolean {
  const { product, version } = getServerInfo(info);
  const [major = 0, minor = 0] = (version ?? "").split(".").map(Number);
  return product !== "Valkey" && (major > 7 || (major === 7 && minor >= 4));
}
