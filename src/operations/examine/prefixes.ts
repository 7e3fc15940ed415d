import { requireNode, withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { chooseNode } from "../inspect/choose-node.ts";
import type { NodeId } from "../../topology/model.ts";
import { sampleKeys, type SampledDatabase } from "./big-keys.ts";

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
  /** What takes most first. */
  prefixes: Prefix[];
}

/** What only few keys begin with may be a name or a token itself. */
const LEAST = 3;
const MOST = 20;
/** A sample is some hundred short questions one after the other: ms for each. */
const ANSWER_WITHIN_MS = 5_000;

/** What takes the memory, by a sample of keys from the replica that lags least, where it holds up no writes. */
export async function keyPrefixes(ctx: Context): Promise<Prefixes> {
  const snapshot = await look(ctx);
  const hasReplicas = ctx.topology.redis.nodes.length > 1;
  const { node } = chooseNode(ctx.topology, snapshot, { role: hasReplicas ? "replica" : "master" });
  const samples = await withNode(ctx, requireNode(ctx.topology, node), sampleKeys, ANSWER_WITHIN_MS);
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
