import type { BigKey, NodeExamined } from "../../cluster/doctor/examination.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { chooseNode } from "../inspect/choose-node.ts";
import type { NodeId } from "../../topology/model.ts";

/** With so few every key is looked at; of more, so many at random. */
const KEYS = 5_000;
/** Asked at once: a node that serves clients answers them in between. */
const BATCH = 200;
/** Of a collection so many elements are measured (MEMORY USAGE ... SAMPLES). */
const SAMPLES = 5;
/** Smaller keys are not worth a place in the list: bytes. */
const FLOOR = 2 ** 20;
/** Of big keys, and of prefixes, so many are told. */
const MOST = 20;

export interface SampledDatabase {
  database: number;
  /** How many keys it has. */
  size: number;
  /** Names of some, or of all, and what each takes: bytes. */
  keys: [string, number][];
}

/** Looks at the sizes of keys, of all databases. Not at their values. */
async function sampleKeys(redis: RedisConnection, databases = 16): Promise<SampledDatabase[]> {
  const found: SampledDatabase[] = [];
  for (let database = 0; database < databases; database += 1) {
    const [selected, size] = await redis.callAll([["SELECT", database], ["DBSIZE"]]);
    if (selected !== "OK") break; // there are no more databases
    if (typeof size !== "number" || size === 0) continue;
    const names = size <= KEYS ? await scanned(redis) : await drawn(redis);
    found.push({ database, size, keys: await sizes(redis, names) });
  }
  await redis.call("SELECT", 0);
  return found;
}

export async function bigKeys(
  redis: RedisConnection,
  figures: Record<string, number>,
): Promise<NodeExamined["bigKeys"]> {
  const samples = await sampleKeys(redis, figures["databases"]);
  const sampled = samples.reduce((sum, { keys }) => sum + keys.length, 0);
  const found = samples.flatMap(({ database, keys }) =>
    keys.flatMap(([key, bytes]): BigKey[] => (bytes >= FLOOR ? [{ database, key, bytes }] : [])),
  );
  return { sampled, found: found.toSorted((one, other) => other.bytes - one.bytes).slice(0, MOST) };
}

async function scanned(redis: RedisConnection): Promise<string[]> {
  const keys = new Set<string>();
  let cursor = "0";
  do {
    const reply = await redis.call("SCAN", cursor, "COUNT", BATCH);
    const [next, batch] = Array.isArray(reply) ? (reply as unknown[]) : ["0", []];
    cursor = String(next);
    for (const key of Array.isArray(batch) ? (batch as unknown[]) : []) keys.add(String(key));
  } while (cursor !== "0" && keys.size < 2 * KEYS);
  return [...keys];
}

async function drawn(redis: RedisConnection): Promise<string[]> {
  const keys = new Set<string>();
  for (let at = 0; at < KEYS; at += BATCH) {
    const replies = await redis.callAll(Array.from({ length: BATCH }, () => ["RANDOMKEY"] as const));
    for (const key of replies) if (typeof key === "string") keys.add(key);
  }
  return [...keys];
}

async function sizes(redis: RedisConnection, keys: readonly string[]): Promise<[string, number][]> {
  const found: [string, number][] = [];
  for (let at = 0; at < keys.length; at += BATCH) {
    const batch = keys.slice(at, at + BATCH);
    const replies = await redis.callAll(
      batch.map((key) => ["MEMORY", "USAGE", key, "SAMPLES", SAMPLES] as const),
    );
    replies.forEach((bytes, i) => {
      // Null: deleted meanwhile, or a name that is no text.
      if (typeof bytes === "number") found.push([batch[i] ?? "", bytes]);
    });
  }
  return found;
}

/** Keys whose names begin alike, up to the first colon. */
export interface Prefix {
  /** `session:`; null for all whose beginnings are too rare to be named. */
  prefix: string | null;
  /** About so many, and so much memory: bytes. */
  keys: number;
  bytes: number;
}

export interface Prefixes {
  node: NodeId;
  /** How many keys were looked at. */
  sampled: number;
  /** The prefix that takes most memory comes first. */
  prefixes: Prefix[];
}

/** A prefix that only few keys begin with may be a name or a token itself. */
const LEAST = 3;
/** A sample is some hundred short questions one after the other: ms for each. */
const ANSWER_WITHIN_MS = 5_000;

/** The key prefixes that take the memory, by a sample of keys from the replica that lags least, where it holds up no writes. */
export async function keyPrefixes(ctx: Context): Promise<Prefixes> {
  const snapshot = await look(ctx);
  const hasReplicas = ctx.topology.redis.nodes.length > 1;
  const { node } = chooseNode(ctx.topology, snapshot, { role: hasReplicas ? "replica" : "master" });
  const samples = await withNode(ctx, node, sampleKeys, ANSWER_WITHIN_MS);
  const sampled = samples.reduce((sum, { keys }) => sum + keys.length, 0);
  return { node, sampled, prefixes: byPrefix(samples) };
}

export function byPrefix(samples: readonly SampledDatabase[]): Prefix[] {
  const found = new Map<string | null, Prefix & { seen: number }>();
  const add = (prefix: string | null, { seen, keys, bytes }: Omit<Prefix, "prefix"> & { seen: number }) => {
    const sum = found.get(prefix) ?? { prefix, seen: 0, keys: 0, bytes: 0 };
    found.set(prefix, { prefix, seen: sum.seen + seen, keys: sum.keys + keys, bytes: sum.bytes + bytes });
  };
  for (const { size, keys } of samples)
    for (const [name, bytes] of keys) {
      const times = size / keys.length;
      const colon = name.indexOf(":");
      add(colon === -1 ? null : name.slice(0, colon + 1), { seen: 1, keys: times, bytes: bytes * times });
    }
  for (const [prefix, sum] of found)
    if (prefix !== null && sum.seen < LEAST) {
      found.delete(prefix);
      add(null, sum);
    }
  return [...found.values()]
    .toSorted((a, b) => b.bytes - a.bytes)
    .slice(0, MOST)
    .map(({ prefix, keys, bytes }) => ({ prefix, keys: Math.round(keys), bytes: Math.round(bytes) }));
}
