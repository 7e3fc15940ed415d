import { ask } from "../../cluster/ask.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { ASK_DEADLINE_MS, type Context } from "../context.ts";
import { look } from "../look.ts";
import { parseInfo } from "../../redis/info.ts";

/** Counters of a node, as rates per second. */
export type NodeRates = Record<keyof typeof FIELDS, number>;

export interface Rates {
  snapshot: Snapshot;
  seconds: number;
  rates: Map<NodeId, NodeRates>;
}

const FIELDS = {
  commands: "total_commands_processed",
  hits: "keyspace_hits",
  misses: "keyspace_misses",
  input: "total_net_input_bytes",
  output: "total_net_output_bytes",
  evicted: "evicted_keys",
  expired: "expired_keys",
} as const;

/** Between the two looks from which rates are made: ms. */
const APART_MS = 1_000;

export type Counters = Record<keyof NodeRates, number>;

/** Looks at every node's counters twice, a second apart. A node that does not answer both times has no rates. */
export async function measureRates(ctx: Context): Promise<Rates> {
  const { nodes } = ctx.topology.redis;
  const counters = () => Promise.all(nodes.map((node) => countersOf(ctx, node)));
  const first = await counters();
  const begun = ctx.clock.monotonic();
  await ctx.clock.sleep(APART_MS); // allow-sleep: the second is what is measured over
  const second = await counters();
  const seconds = (ctx.clock.monotonic() - begun) / 1000;
  const snapshot = await look(ctx);
  const rates = new Map<NodeId, NodeRates>();
  for (const [i, { id }] of nodes.entries()) {
    const [before, later] = [first[i], second[i]];
    if (before && later) rates.set(id, difference(before, later, seconds));
  }
  return { snapshot, seconds, rates };
}

/** Null for one that is dead or loading: the snapshot says so. */
export async function countersOf(ctx: Context, node: RedisNode): Promise<Counters | null> {
  const heard = await ask(node, [["INFO", "stats"]], { ...ctx, deadlineMs: ASK_DEADLINE_MS });
  if ("error" in heard) return null;
  const stats = parseInfo(String(heard.replies[0])).get("stats");
  const entries = Object.entries(FIELDS).map(([name, key]) => [name, Number(stats?.get(key) ?? 0)]);
  return Object.fromEntries(entries) as Counters;
}

/** A restart in between sets counters back: then what it has counted since is what is known. */
export function difference(before: Counters, later: Counters, seconds: number): NodeRates {
  const names = Object.keys(FIELDS) as (keyof NodeRates)[];
  const rate = (name: keyof NodeRates) =>
    (later[name] >= before[name] ? later[name] - before[name] : later[name]) / seconds;
  return Object.fromEntries(names.map((name) => [name, rate(name)])) as NodeRates;
}
