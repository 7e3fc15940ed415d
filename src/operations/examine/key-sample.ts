import type { BigKey, NodeDiagnostics } from "../../cluster/doctor/examination.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { withNode, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { selectConnectionTarget } from "../inspect/choose-node.ts";
import type { NodeId } from "../../topology/model.ts";

/** With so few every key is looked at; of more, so many at random. */
const KEY_SAMPLE_SIZE = 5_000;
/** Asked at once: a node that serves clients answers them in between. */
const BATCH_SIZE = 200;
/** Of a collection so many elements are measured (MEMORY USAGE ... SAMPLES). */
const ELEMENT_SAMPLE_SIZE = 5;
/** Smaller keys are not worth a place in the list: bytes. */
const MIN_BIG_KEY_BYTES = 2 ** 20;
/** Of big keys, and of prefixes, so many are told. */
const MAX_RESULTS = 20;

export interface SampledDatabase {
  database: number;
  /** How many keys it has. */
  size: number;
  /** Names of some, or of all, and what each takes: bytes. */
  keys: [string, number][];
}

/** Looks at the sizes of keys, of all databases. Not at their values. */
async function sampleKeys(redis: RedisConnection, databases = 16): Promise<SampledDatabase[]> {
  const samples: SampledDatabase[] = [];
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
      // Null: deleted meanwhile, or a name that is no text.
      if (typeof bytes === "number") sizes.push([batch[i] ?? "", bytes]);
    });
  }
  return sizes;
}

/** Keys whose names begin alike, up to the first colon. */
export interface KeyPrefixUsage {
  /** `session:`; null for all whose beginnings are too rare to be named. */
  prefix: string | null;
  /** About so many, and so much memory: bytes. */
  keys: number;
  bytes: number;
}

export interface KeyPrefixReport {
  node: NodeId;
  /** How many keys were looked at. */
  sampled: number;
  /** The prefix that takes most memory comes first. */
  prefixes: KeyPrefixUsage[];
}

/** A prefix that only few keys begin with may be a name or a token itself. */
const MIN_KEYS_PER_PREFIX = 3;
/** A sample is some hundred short questions one after the other: ms for each. */
const SAMPLE_QUERY_TIMEOUT_MS = 5_000;

/** The key prefixes that take the memory, by a sample of keys from the replica that lags least, where it holds up no writes. */
export async function analyzeKeyPrefixes(ctx: Context): Promise<KeyPrefixReport> {
  const snapshot = await observeCluster(ctx);
  const hasReplicas = ctx.topology.redis.nodes.length > 1;
  const { node } = selectConnectionTarget(ctx.topology, snapshot, {
    role: hasReplicas ? "replica" : "master",
  });
  const samples = await withNode(ctx, node, sampleKeys, SAMPLE_QUERY_TIMEOUT_MS);
  const sampled = samples.reduce((sum, { keys }) => sum + keys.length, 0);
  return { node, sampled, prefixes: groupKeysByPrefix(samples) };
}

export function groupKeysByPrefix(samples: readonly SampledDatabase[]): KeyPrefixUsage[] {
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
