import type { NodeId } from "../../config/topology.ts";

/** The keys of one database and type whose names have the same fixed parts. */
export interface KeyGroup {
  database: number;
  /**
   * The fixed parts of the names, with `*` for the others, such as `cart:*:items`.
   *
   * Safe for alerts and logs.
   */
  pattern: string;
  /** As `TYPE` reports it. */
  type: string;
  keys: number;
  /**
   * The size according to `MEMORY USAGE`.
   *
   * That command estimates the size of a large collection from some of its elements.
   */
  bytes: number;
  /** The bytes that expire neither with their key nor as fields of a hash. */
  bytesWithoutTtl: number;
  /** The bytes in the expiring fields of hashes that have no TTL themselves. */
  bytesWithFieldTtl: number;
  largestKeyBytes: number;
  /** Set if most of a sample of the keys are jobs. */
  jobs?: JobSample;
}

/** Identifies a group across censuses. */
export const getGroupId = ({
  database,
  type,
  pattern,
}: Pick<KeyGroup, "database" | "type" | "pattern">): string => `${database} ${type} ${pattern}`;

export const JOB_FRAMEWORKS = ["BullMQ", "RQ"] as const;

/** What a sample of job hashes has shown. */
export interface JobSample {
  framework: (typeof JOB_FRAMEWORKS)[number];
  /** The share of the bytes in jobs that have completed or failed, from 0 to 1. */
  finishedShare: number;
}

/** The number of large keys that a census lists. */
export const MAX_LARGE_KEYS = 10;

/** One large key. Its name may be secret, so only an operator's screen may show it. */
export interface LargeKey extends Pick<KeyGroup, "database" | "pattern" | "type" | "bytes"> {
  /**
   * The name, escaped, and whole up to 64 KiB. **It can contain a secret.**
   *
   * The result of `escapeKeyName`.
   */
  name: string;
  /** Also true for a hash whose fields expire. */
  hasTtl: boolean;
}

/** Adds the growth to a group or a large key. */
export type WithGrowth<T> = T & {
  /** The change in size since the census's `baselineTime`, or null without a baseline. */
  growthBytes: number | null;
};

/** The parts of `used_memory` that `INFO` reports, in bytes. */
export interface MemoryOverhead {
  clients: number;
  backlog: number;
  replicas: number;
  aof: number;
  scripts: number;
  functions: number;
  /** These four are estimated from counts, and lack the length of the names. */
  subscriptions: number;
  tracking: number;
  watchedKeys: number;
  blockingKeys: number;
  startup: number;
  /** The hash tables of the databases. `MEMORY USAGE` counts a share of them too, which depends on the version. */
  tables: number;
}

/** The parts that an application's clients can make grow without a limit. */
export const CLIENT_MADE_PARTS = [
  "clients",
  "scripts",
  "functions",
  "subscriptions",
  "tracking",
  "watchedKeys",
  "blockingKeys",
] as const;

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
  /** The master's replication ID when the census began. A restore or a restart changes it. */
  replId: string | null;
  /** The master's replication offset when the census began, in bytes. */
  offset: number;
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
  return Object.values(overhead).reduce(
    (rest: number, bytes: number) => rest - bytes,
    usedBytes + overhead.tables,
  );
}
