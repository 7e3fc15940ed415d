import type { NodeId } from "../config/topology.ts";

/** The keys of one database and type whose names have the same fixed parts. */
export interface KeyGroup {
  database: number;
  /** The fixed parts of the names, with `*` for the others, such as `cart:*:items`. Safe for alerts and logs. */
  pattern: string;
  /** As `TYPE` reports it. */
  type: string;
  keys: number;
  /** The sum of `MEMORY USAGE`, which estimates the size of a collection from some of its elements. */
  bytes: number;
  bytesWithoutTtl: number;
  largestKeyBytes: number;
}

/** The number of large keys that a census lists. */
export const MAX_LARGE_KEYS = 10;

/** One large key. Its name may be secret, so only an operator's screen may show it. */
export interface LargeKey extends Pick<KeyGroup, "database" | "pattern" | "type" | "bytes"> {
  /** The result of `escapeName`. */
  name: string;
  hasTtl: boolean;
}

/** Adds the change in bytes since the census's baseline, which is null without a baseline. */
export type WithGrowth<T> = T & { growthBytes: number | null };

/** The parts of `used_memory` that `INFO memory` reports, in bytes. */
export interface MemoryOverhead {
  clients: number;
  backlog: number;
  replicas: number;
  aof: number;
  scripts: number;
  startup: number;
  /** The hash tables of the databases. `MEMORY USAGE` counts a share of them too, which depends on the version. */
  tables: number;
}

/** The result of the last key census. It contains no complete key name, unless all parts of that name are fixed. */
export interface KeyCensusSummary {
  /** When the census ended (Unix ms). */
  time: number;
  durationMs: number;
  /** The node whose keys were read. */
  node: NodeId;
  keys: number;
  keyBytes: number;
  /** Why the census ended before it had read all keys, or null if it is complete. */
  stopReason: string | null;
  /** The master's result of `getDataBytes` when the census began. A different value shows that it is outdated. */
  dataBytes: number;
  /** The master's overhead when the census began. */
  overhead: MemoryOverhead;
  /** The master's `evicted_keys` when the census began. */
  evictedKeys: number;
  /** The largest groups, largest first. */
  groups: WithGrowth<KeyGroup>[];
  /** The earlier census from which growth is measured, or null if there is none. */
  baseline: { time: number; overhead: MemoryOverhead; unexplainedBytes: number } | null;
}

/** A steady growth of the master's memory, as the supervisor last measured it. */
export interface MemoryGrowth {
  /** Unix ms. */
  time: number;
  /** The used memory at that time. */
  usedBytes: number;
  bytesPerSecond: number;
}

/** Returns the memory that the keys and their tables take, together with anything that `INFO` does not report. */
export function getDataBytes(usedBytes: number, overhead: MemoryOverhead): number {
  const { clients, backlog, replicas, aof, scripts, startup } = overhead;
  return usedBytes - clients - backlog - replicas - aof - scripts - startup;
}
