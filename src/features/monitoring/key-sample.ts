import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { BigKey, NodeDiagnostics } from "../../cluster/diagnostic-data.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { selectConnectionTarget } from "../../engine/choose-node.ts";
import type { NodeId, Topology } from "../../config/topology.ts";

/**
 * A database with up to this many keys is scanned completely. From a larger one, this many keys are picked at
 * random.
 */
const KEY_SAMPLE_SIZE = 5_000;
/** Number of commands per pipeline. The node serves its other clients between batches. */
const BATCH_SIZE = 200;
/** Number of elements measured in each collection (`MEMORY USAGE ... SAMPLES`). */
const ELEMENT_SAMPLE_SIZE = 5;
/** Keys below this size are not reported as big keys. */
const MIN_BIG_KEY_BYTES = 2 ** 20;
/** Maximum number of big keys or prefixes to report. */
const MAX_RESULTS = 20;

export interface DatabaseKeySample {
  database: number;
  /** Total number of keys in the database. */
  size: number;
  /** The name of each sampled key and its memory usage in bytes. */
  keys: [string, number][];
}

/** Samples the memory usage of keys in every database, without reading their values. */
async function sampleKeys(redis: RedisConnection, databases = 16): Promise<DatabaseKeySample[]> {
  const samples: DatabaseKeySample[] = [];
  for (let database = 0; database < databases; database += 1) {
    const [selected, size] = await redis.callPipelined([["SELECT", database], ["DBSIZE"]]);
    if (selected !== "OK") break; // there are no more databases
    if (typeof size !== "number" || size === 0) continue;
    const names = size <= KEY_SAMPLE_SIZE ? await scanKeyNames(redis) : await pickRandomKeyNames(redis);
    samples.push({ database, size, keys: await measureKeySizes(redis, names) });
  }
  await redis.call("SELECT", 0);
  return samples;
}

/**
 * Samples a node's keys. Returns the sample size and the largest keys of at least 1 MiB, in descending order
 * of size.
 */
export async function findBigKeys(
  redis: RedisConnection,
  metrics: Record<string, number>,
): Promise<NodeDiagnostics["bigKeys"]> {
  const samples = await sampleKeys(redis, metrics["databases"]);
  const sampled = samples.reduce((sum, { keys }) => sum + keys.length, 0);
  const found = samples.flatMap(({ database, keys }) =>
    keys.flatMap(([key, bytes]): BigKey[] => (bytes >= MIN_BIG_KEY_BYTES ? [{ database, key, bytes }] : [])),
  );
  return { sampled, found: found.toSorted((one, other) => other.bytes - one.bytes).slice(0, MAX_RESULTS) };
}

async function scanKeyNames(redis: RedisConnection): Promise<string[]> {
  const keys = new Set<string>();
  let cursor = "0";
  do {
    const reply = await redis.call("SCAN", cursor, "COUNT", BATCH_SIZE);
    const [next, batch] = Array.isArray(reply) ? (reply as unknown[]) : ["0", []];
    cursor = String(next);
    for (const key of Array.isArray(batch) ? (batch as unknown[]) : []) keys.add(String(key));
  } while (cursor !== "0" && keys.size < 2 * KEY_SAMPLE_SIZE);
  return [...keys];
}

async function pickRandomKeyNames(redis: RedisConnection): Promise<string[]> {
  const keys = new Set<string>();
  for (let start = 0; start < KEY_SAMPLE_SIZE; start += BATCH_SIZE) {
    const replies = await redis.callPipelined(
      Array.from({ length: BATCH_SIZE }, () => ["RANDOMKEY"] as const),
    );
    for (const key of replies) if (typeof key === "string") keys.add(key);
  }
  return [...keys];
}

async function measureKeySizes(redis: RedisConnection, keys: readonly string[]): Promise<[string, number][]> {
  const sizes: [string, number][] = [];
  for (let start = 0; start < keys.length; start += BATCH_SIZE) {
    const batch = keys.slice(start, start + BATCH_SIZE);
    const replies = await redis.callPipelined(
      batch.map((key) => ["MEMORY", "USAGE", key, "SAMPLES", ELEMENT_SAMPLE_SIZE] as const),
    );
    replies.forEach((bytes, i) => {
      // The reply is null if the key has since been deleted or its name is binary.
      if (typeof bytes === "number") sizes.push([batch[i] ?? "", bytes]);
    });
  }
  return sizes;
}

/** The estimated memory usage of the keys that share a prefix, which extends to the first colon. */
export interface KeyPrefixUsage {
  /** For example `session:`. Null groups the keys that have no prefix or one that is too rare to report. */
  prefix: string | null;
  /** Estimated number of keys with the prefix, extrapolated from the sample like `bytes`. */
  keys: number;
  bytes: number;
}

export interface KeyPrefixReport {
  node: NodeId;
  /** Number of keys in the sample. */
  sampled: number;
  /** The prefixes, in descending order of memory usage. */
  prefixes: KeyPrefixUsage[];
}

/**
 * A prefix shared by fewer sampled keys is not reported, because it could itself be a personal name or a
 * token.
 */
const MIN_KEYS_PER_PREFIX = 3;
/** Timeout for each request, in ms. A sample consists of up to several hundred short, sequential requests. */
const SAMPLE_QUERY_TIMEOUT_MS = 5_000;

/**
 * Estimates which key prefixes use the most memory. Samples the replica with the least lag, so that writes
 * are not delayed, or the master if the topology has no replicas.
 */
export async function analyzeKeyPrefixes(ctx: Context): Promise<KeyPrefixReport> {
  const node = selectNodeToSample(ctx.topology, await observeCluster(ctx));
  const samples = await withNodeConnection(ctx, node, sampleKeys, SAMPLE_QUERY_TIMEOUT_MS);
  const sampled = samples.reduce((sum, { keys }) => sum + keys.length, 0);
  return { node, sampled, prefixes: groupKeysByPrefix(samples) };
}

function selectNodeToSample(topology: Topology, snapshot: Snapshot): NodeId {
  const role = topology.redis.nodes.length > 1 ? "replica" : "master";
  try {
    return selectConnectionTarget(topology, snapshot, { role }).node;
  } catch (cause) {
    // The cause's remedy is for a user of `vedette connect`.
    throw new VedetteError("sampling the keys", { cause, next: advise`run ${vedette`status`} for details` });
  }
}

/**
 * Groups sampled keys by prefix and extrapolates key counts and memory usage to the whole database. Returns
 * the largest groups first.
 */
export function groupKeysByPrefix(samples: readonly DatabaseKeySample[]): KeyPrefixUsage[] {
  const groups = new Map<string | null, KeyPrefixUsage & { sampleCount: number }>();
  const add = (
    prefix: string | null,
    { sampleCount, keys, bytes }: Omit<KeyPrefixUsage, "prefix"> & { sampleCount: number },
  ) => {
    const sum = groups.get(prefix) ?? { prefix, sampleCount: 0, keys: 0, bytes: 0 };
    groups.set(prefix, {
      prefix,
      sampleCount: sum.sampleCount + sampleCount,
      keys: sum.keys + keys,
      bytes: sum.bytes + bytes,
    });
  };
  for (const { size, keys } of samples)
    for (const [name, bytes] of keys) {
      const scale = size / keys.length;
      const colon = name.indexOf(":");
      add(colon === -1 ? null : name.slice(0, colon + 1), {
        sampleCount: 1,
        keys: scale,
        bytes: bytes * scale,
      });
    }
  for (const [prefix, sum] of groups)
    if (prefix !== null && sum.sampleCount < MIN_KEYS_PER_PREFIX) {
      groups.delete(prefix);
      add(null, sum);
    }
  return [...groups.values()]
    .toSorted((a, b) => b.bytes - a.bytes)
    .slice(0, MAX_RESULTS)
    .map(({ prefix, keys, bytes }) => ({ prefix, keys: Math.round(keys), bytes: Math.round(bytes) }));
}
