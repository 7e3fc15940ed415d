import type { NodeId } from "../../config/topology.ts";
import { countKeys } from "../failover/data-choice.ts";
import { getDataBytes, type KeyCensusSummary, type MemoryOverhead } from "../key-groups/key-census.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";

/** The memory of the master in one snapshot. */
export interface MasterMemoryUsage {
  node: NodeId;
  usedBytes: number;
  /** `maxmemory`; 0 means no limit. */
  maxBytes: number;
  overhead: MemoryOverhead;
  keys: number;
  evictedKeys: number;
  /** The replication ID and offset, and where the previous ID ended, as at a failover. */
  replId: string | null;
  offset: number;
  replId2: string | null;
  previousHistoryEnd: number | null;
}

export type MemoryPart = "keys" | keyof MemoryOverhead | "unexplained";

export const MEMORY_PART_LABELS: Record<MemoryPart, string> = {
  keys: "keys",
  tables: "key tables",
  clients: "client buffers",
  backlog: "replication backlog",
  replicas: "replica buffers",
  aof: "AOF buffer",
  scripts: "scripts",
  functions: "functions",
  subscriptions: "subscriptions",
  tracking: "tracking table",
  watchedKeys: "watched keys",
  blockingKeys: "blocking keys",
  startup: "empty server",
  unexplained: "unexplained",
};

/** The fraction of `maxmemory` above which the memory is nearly full. */
export const NEARLY_FULL_FRACTION = 0.9;
/** Below this fraction of `maxmemory`, growth is too far from the limit for a forecast. */
const FORECAST_FROM_FRACTION = 0.5;
/** How long a measured growth is valid, in ms. It bridges short pauses, but is too short for one sample to fire the alert. */
export const GROWTH_VALID_MS = 45_000;
/** While the memory grows steadily, a change of this share is enough to tell what grows. */
export const STEADY_GROWTH_SHARE = 0.02;
/** Without `maxmemory`, changes are compared with at least this size (bytes). */
const MIN_SCALE_BYTES = 64 * 2 ** 20;
const MIN_KEY_COUNT_CHANGE = { added: 100_000, deleted: 1_000 };

/** Returns the memory of the node that the Sentinels report as master, or null if it is unknown. */
export function getMasterMemory({
  nodes,
  master,
}: Pick<Snapshot, "nodes" | "master">): MasterMemoryUsage | null {
  const status = nodes.find(({ node, role }) => node === master?.node && role === "master");
  return status === undefined ? null : getNodeMemory(status);
}

/** Returns a node's memory, or null unless it has loaded its data and replied. */
export function getNodeMemory(status: RedisStatus): MasterMemoryUsage | null {
  const { node, state, memoryBytes, maxMemoryBytes, memoryOverhead } = status;
  if (state !== "up" || memoryBytes === null || memoryOverhead === undefined) return null;
  return {
    node,
    usedBytes: memoryBytes,
    maxBytes: maxMemoryBytes ?? 0,
    overhead: memoryOverhead,
    keys: countKeys(status) ?? 0,
    evictedKeys: status.evictedKeys ?? 0,
    replId: status.replId,
    offset: status.offset ?? 0,
    replId2: status.replId2 ?? null,
    previousHistoryEnd: status.previousHistoryEnd ?? null,
  };
}

/** Returns true if the node uses more than 90% of `maxmemory`. */
export function isNearlyFull({ usedBytes, maxBytes }: MasterMemoryUsage): boolean {
  return maxBytes > 0 && usedBytes > NEARLY_FULL_FRACTION * maxBytes;
}

/**
 * Divides the used memory into parts that add up to it, in bytes. `unexplained` includes all growth of the keys since
 * the census.
 */
export function splitMemory(
  { usedBytes, overhead }: MasterMemoryUsage,
  census: Pick<KeyCensusSummary, "keyBytes"> | null,
): Record<MemoryPart, number> {
  const dataBytes = getDataBytes(usedBytes, overhead);
  const keys = Math.max(0, Math.min(census?.keyBytes ?? 0, dataBytes));
  const rest = dataBytes - keys;
  // The keys' sizes already include an unknown share of the tables, so the tables get only what is left.
  const tables = Math.max(0, Math.min(overhead.tables, rest));
  return { keys, ...overhead, tables, unexplained: rest - tables };
}

/**
 * Returns true if the size of the data has changed considerably since the census.
 * @param share of `maxmemory`; by default a tenth, or half of that when the memory is nearly full
 */
export function hasDataChanged(
  memory: MasterMemoryUsage,
  { dataBytes }: KeyCensusSummary,
  share = isNearlyFull(memory) ? 0.05 : 0.1,
): boolean {
  const change = Math.abs(getDataBytes(memory.usedBytes, memory.overhead) - dataBytes);
  // A limit far above the usage must not hide that the data has doubled.
  const scale = Math.min(memory.maxBytes || Infinity, Math.max(MIN_SCALE_BYTES, 5 * dataBytes));
  return change >= share * scale;
}

/**
 * Returns true if many keys have been added, deleted or evicted since a complete census. On a full master, new keys displace
 * others while the size stays the same.
 */
export function haveKeysChanged(memory: MasterMemoryUsage, census: KeyCensusSummary): boolean {
  const evicted = Math.abs(memory.evictedKeys - census.evictedKeys);
  const added = census.stopReason === null ? memory.keys - census.keys : 0;
  const minChange = MIN_KEY_COUNT_CHANGE[added > 0 ? "added" : "deleted"];
  return evicted > 0.05 * census.keys || Math.abs(added) > Math.max(minChange, census.keys / 4);
}

/** Returns true unless the master's data is known to continue the data of the census. It does not after a full restore. */
export function hasHistoryChanged(memory: MasterMemoryUsage, census: KeyCensusSummary): boolean {
  const { replId, replId2, previousHistoryEnd } = memory;
  if (census.replId === replId) return false;
  // A master that loads an RDB file also keeps the file's ID as its previous one, but from an earlier offset.
  return census.replId === null || census.replId !== replId2 || (previousHistoryEnd ?? -1) < census.offset;
}

/** Returns true if the census no longer describes the master's keys. */
export function isCensusOutdated(memory: MasterMemoryUsage, census: KeyCensusSummary): boolean {
  return (
    hasHistoryChanged(memory, census) || hasDataChanged(memory, census) || haveKeysChanged(memory, census)
  );
}

/** Returns true if the census may name keys that no longer exist, as after a restore or a large deletion. */
export function mayNameMissingKeys(memory: MasterMemoryUsage, census: KeyCensusSummary): boolean {
  const hasShrunk = getDataBytes(memory.usedBytes, memory.overhead) < census.dataBytes;
  return hasHistoryChanged(memory, census) || (hasShrunk && hasDataChanged(memory, census));
}

/** Returns the time until the master reaches `maxmemory` at its present growth, in ms. Null unless it grows steadily. */
export function forecastMsUntilFull(snapshot: Snapshot): number | null {
  const { memoryGrowth: growth, observedAt } = snapshot;
  const memory = getMasterMemory(snapshot);
  if (growth == null || memory === null) return null;
  const { usedBytes, maxBytes } = memory;
  if (Math.abs(observedAt - growth.time) > GROWTH_VALID_MS) return null;
  if (usedBytes < growth.usedBytes - STEADY_GROWTH_SHARE * maxBytes) return null; // the cause has been removed
  if (usedBytes >= maxBytes || usedBytes < FORECAST_FROM_FRACTION * maxBytes) return null;
  return ((maxBytes - usedBytes) / growth.bytesPerSecond) * 1000;
}
