/** The master's memory, as `INFO memory` and `DBSIZE` report it before a batch. */
export interface MasterMemory {
  /** The memory that counts toward `maxmemory`, in bytes. */
  usedBytes: number;
  /** `maxmemory`; 0 means no limit. */
  maxBytes: number;
}

/** The number of keys in a database, and how many of them have a TTL. Each kind has its own hash table. */
export interface DatabaseSize {
  keys: number;
  expires: number;
}

/** The size of a key in the temporary server, in bytes. */
export interface KeySize {
  memoryBytes: number;
  /** The length of its name and its `DUMP` payload. */
  transferBytes: number;
}

/**
 * The memory of the largest key that is copied or compared, in bytes. `RESTORE` blocks the master for up to a second
 * for each 100 MB, and a longer stall could cause a failover.
 */
export const MAX_KEY_BYTES = 120 * 1024 * 1024;
/** The share of `maxmemory` that is left to the application, which continues to write during the copy. */
const RESERVED_SHARE = 0.02;
/** `MEMORY USAGE` omits a key's TTL entry, and part of the allocator's rounding. */
const KEY_OVERHEAD_BYTES = 128;
const ALLOCATION_FACTOR = 1.2;
/** The size of a grown hash table for each key that the full one held: 16 bytes in Redis, and 18.3 in Valkey. */
const TABLE_BYTES_PER_KEY = 20;

/** Returns how many bytes a key restore may add to the master. Infinity without `maxmemory`. */
export function getUsableBytes({ usedBytes, maxBytes }: MasterMemory): number {
  return maxBytes === 0 ? Infinity : Math.max(0, Math.floor(maxBytes * (1 - RESERVED_SHARE)) - usedBytes);
}

/**
 * Returns how many of the keys, from the first, the master can restore without reaching `maxmemory`.
 *
 * Redis evicts before it runs a command, and no command can opt out (server.c, processCommand). The only way to evict
 * nothing is therefore to stay below the limit, including the query buffer and the replication backlog, which each
 * hold the payloads. An overwritten value earns no credit, because Redis may free it in the background.
 */
export function countFittingKeys(
  memory: MasterMemory,
  database: DatabaseSize,
  keys: readonly KeySize[],
): number {
  const usableBytes = getUsableBytes(memory);
  let bytes = 0;
  const firstExcess = keys.findIndex(({ memoryBytes, transferBytes }, index) => {
    bytes += memoryBytes * ALLOCATION_FACTOR + KEY_OVERHEAD_BYTES + 2 * transferBytes;
    const tableBytes =
      estimateTableGrowth(database.keys, index + 1) + estimateTableGrowth(database.expires, index + 1);
    return bytes + tableBytes > usableBytes;
  });
  return firstExcess === -1 ? keys.length : firstExcess;
}

/** A hash table doubles when it holds 2^n keys in Redis (dict.c), or 7 × 2^n keys in Valkey (hashtable.c). */
function estimateTableGrowth(count: number, added: number): number {
  const canGrow = [1, 7].some(
    (unit) =>
      Math.floor(Math.log2((count + added) / unit)) > Math.floor(Math.log2(Math.max(0, count - 1) / unit)),
  );
  return canGrow ? (count + added) * TABLE_BYTES_PER_KEY : 0;
}
