import type {
  KeyCensusSummary,
  KeyGroup,
  LargeKey,
  MemoryOverhead,
  WithGrowth,
} from "../../src/cluster/key-census.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { mapNodes, type Directive, type Topology } from "../../src/config/topology.ts";
import { FIXTURE_NOW } from "./cluster-builder.ts";

export const MIB = 2 ** 20;
const REPL_ID = "c".repeat(40);

export const NO_OVERHEAD: MemoryOverhead = {
  clients: 0,
  backlog: 0,
  replicas: 0,
  aof: 0,
  scripts: 0,
  functions: 0,
  subscriptions: 0,
  tracking: 0,
  watchedKeys: 0,
  blockingKeys: 0,
  startup: 0,
  tables: 0,
};

/** Creates a group of 1,000 strings without a TTL, or one list if the pattern is a complete name. */
export function createKeyGroup(
  pattern: string,
  mebibytes: number,
  overrides: Partial<WithGrowth<KeyGroup>> = {},
): WithGrowth<KeyGroup> {
  const bytes = mebibytes * MIB;
  const [type, keys] = pattern.includes("*") ? ["string", 1_000] : ["list", 1];
  const sizes = {
    bytes,
    bytesWithoutTtl: bytes,
    bytesWithFieldTtl: 0,
    largestKeyBytes: bytes / keys,
    growthBytes: null,
  };
  return { database: 0, pattern, type, keys, ...sizes, ...overrides };
}

export function createLargeKey(overrides: Partial<WithGrowth<LargeKey>> = {}): WithGrowth<LargeKey> {
  const name = "queue:mailers";
  return {
    database: 0,
    name,
    pattern: name,
    type: "list",
    bytes: 80 * MIB,
    hasTtl: false,
    growthBytes: null,
    ...overrides,
  };
}

/** Creates a complete census that has just ended. If a group has grown, its baseline is an hour earlier. */
export function createCensus(
  groups: WithGrowth<KeyGroup>[],
  overrides: Partial<KeyCensusSummary> = {},
): KeyCensusSummary {
  const keyBytes = groups.reduce((sum, { bytes }) => sum + bytes, 0);
  const hasBaseline = groups.some(({ growthBytes }) => growthBytes !== null);
  return {
    time: FIXTURE_NOW,
    durationMs: 1_000,
    node: "redis-slave-1",
    keys: groups.reduce((sum, { keys }) => sum + keys, 0),
    keyBytes,
    stopReason: null,
    dataBytes: keyBytes,
    overhead: NO_OVERHEAD,
    replId: REPL_ID,
    offset: 0,
    evictedKeys: 0,
    groups,
    baseline: hasBaseline
      ? { time: FIXTURE_NOW - 3_600_000, overhead: NO_OVERHEAD, unexplainedBytes: 0 }
      : null,
    ...overrides,
  };
}

/**
 * Returns a snapshot with a census, whose master has `maxmemory 256mb` and `noeviction`. It uses the census's keys, the
 * overhead, and `addedBytes` that the census has not seen.
 */
export function withMemoryUsage(
  snapshot: Snapshot,
  keyCensus: KeyCensusSummary | null,
  {
    addedBytes = 0,
    policy = "noeviction",
    ...parts
  }: Partial<MemoryOverhead> & { addedBytes?: number; policy?: string } = {},
): Snapshot {
  const memoryOverhead = { ...NO_OVERHEAD, ...parts };
  const memoryBytes = Object.values(memoryOverhead).reduce(
    (sum, bytes) => sum + bytes,
    (keyCensus?.keyBytes ?? 0) + addedBytes,
  );
  const memory = { memoryBytes, memoryOverhead, maxMemoryBytes: 256 * MIB, evictionPolicy: policy };
  return {
    ...snapshot,
    keyCensus,
    nodes: snapshot.nodes.map((node) => ({
      ...node,
      ...memory,
      keys: { db0: keyCensus?.groups.reduce((sum, { keys }) => sum + keys, 0) ?? 1 },
      evictedKeys: 0,
      replId: REPL_ID,
    })),
  };
}

/** Returns a topology whose nodes have the eviction policy of `profile: cache`. */
export function withCacheProfile(topology: Topology): Topology {
  const policy: Directive = {
    name: "maxmemory-policy",
    args: ["allkeys-lru"],
    origin: { from: "profile", name: "cache" },
  };
  return mapNodes(topology, (node) => ({ ...node, directives: [...node.directives, policy] }));
}
