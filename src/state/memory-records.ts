import * as z from "zod";
import {
  JOB_FRAMEWORKS,
  type KeyCensusSummary,
  type LargeKey,
  type MemoryGrowth,
  type MemoryOverhead,
  type WithGrowth,
} from "../cluster/key-groups/key-census.ts";
import type { StateRecord } from "./cluster-store.ts";

const overheadSchema = z.object({
  clients: z.number(),
  backlog: z.number(),
  replicas: z.number(),
  aof: z.number(),
  scripts: z.number(),
  functions: z.number().default(0),
  subscriptions: z.number().default(0),
  tracking: z.number().default(0),
  watchedKeys: z.number().default(0),
  blockingKeys: z.number().default(0),
  startup: z.number(),
  tables: z.number(),
});

const SIZE_FIELDS = {
  database: z.number(),
  pattern: z.string(),
  type: z.string(),
  bytes: z.number(),
  growthBytes: z.number().nullable(),
};

const selectNewer = <T extends { time: number }>(one: T, other: T) => (other.time > one.time ? other : one);

/** The last key census. Every observation reads it. */
export const KEY_CENSUS_RECORD: StateRecord<KeyCensusSummary> = {
  name: "run/key-census",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({
    time: z.number(),
    durationMs: z.number(),
    node: z.string(),
    keys: z.number(),
    keyBytes: z.number(),
    stopReason: z.string().nullable(),
    dataBytes: z.number(),
    replId: z.string().nullable().default(null),
    offset: z.number().default(0),
    evictedKeys: z.number(),
    overhead: overheadSchema,
    groups: z.array(
      z.object({
        ...SIZE_FIELDS,
        keys: z.number(),
        bytesWithoutTtl: z.number(),
        bytesWithFieldTtl: z.number().default(0),
        largestKeyBytes: z.number(),
        jobs: z.object({ framework: z.enum(JOB_FRAMEWORKS), finishedShare: z.number() }).exactOptional(),
      }),
    ),
    baseline: z
      .object({ time: z.number(), overhead: overheadSchema, unexplainedBytes: z.number() })
      .nullable(),
  }),
  merge: selectNewer,
};

/** What is kept of an earlier complete census. Sizes are in bytes, by the IDs of `census-history.ts`. */
export interface PastKeyCensus {
  /** Unix ms. */
  time: number;
  usedBytes: number;
  overhead: MemoryOverhead;
  unexplainedBytes: number;
  groups: Record<string, number>;
  /** The size of the largest group that `groups` omits. */
  unlistedGroupBytes: number;
  largeKeys: Record<string, number>;
}

export interface KeyCensusDetails {
  /** When the last census ended (Unix ms). */
  time: number;
  /** The largest keys of the last census, largest first. */
  largeKeys: WithGrowth<LargeKey>[];
  /** Oldest first. */
  history: PastKeyCensus[];
}

/** It contains key names. Its folder keeps it out of support bundles and the Kubernetes ConfigMap. */
export const KEY_CENSUS_DETAILS_RECORD: StateRecord<KeyCensusDetails> = {
  name: "key-names/census",
  scope: "host",
  ifDamaged: "rebuild",
  merge: selectNewer,
  schema: z.object({
    time: z.number(),
    largeKeys: z.array(z.object({ ...SIZE_FIELDS, name: z.string(), hasTtl: z.boolean() })),
    history: z.array(
      z.object({
        time: z.number(),
        usedBytes: z.number(),
        overhead: overheadSchema,
        unexplainedBytes: z.number(),
        groups: z.record(z.string(), z.number()),
        unlistedGroupBytes: z.number(),
        largeKeys: z.record(z.string(), z.number()),
      }),
    ),
  }),
};

/** The supervisor refreshes it while the memory grows steadily. */
export const MEMORY_GROWTH_RECORD: StateRecord<MemoryGrowth> = {
  name: "run/memory-growth",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ time: z.number(), usedBytes: z.number(), bytesPerSecond: z.number().positive() }),
};
