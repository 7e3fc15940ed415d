import { queryNodeBatch } from "../../cluster/ask.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { parseInfo } from "../../redis/info.ts";

/** Counters of a node, as rates per second. */
export type NodeRates = Record<keyof typeof COUNTER_FIELDS, number>;

export interface RateMeasurement {
  snapshot: Snapshot;
  seconds: number;
  rates: Map<NodeId, NodeRates>;
}

const COUNTER_FIELDS = {
  commands: "total_commands_processed",
  hits: "keyspace_hits",
  misses: "keyspace_misses",
  input: "total_net_input_bytes",
  output: "total_net_output_bytes",
  evicted: "evicted_keys",
  expired: "expired_keys",
} as const;

/** Between the two looks from which rates are made: ms. */
const SAMPLE_INTERVAL_MS = 1_000;

export type NodeCounters = Record<keyof NodeRates, number>;

/** Looks at every node's counters twice, a second apart. A node that does not answer both times has no rates. */
export async function measureRates(ctx: Context): Promise<RateMeasurement> {
  const { nodes } = ctx.topology.redis;
  const sampleAllNodes = () => Promise.all(nodes.map((node) => fetchNodeCounters(ctx, node)));
  const first = await sampleAllNodes();
  const startedAt = ctx.clock.monotonic();
  await ctx.clock.sleep(SAMPLE_INTERVAL_MS); // allow-sleep: the second is what is measured over
  const second = await sampleAllNodes();
  const seconds = (ctx.clock.monotonic() - startedAt) / 1000;
  const snapshot = await observeCluster(ctx);
  const rates = new Map<NodeId, NodeRates>();
  for (const [i, { id }] of nodes.entries()) {
    const [before, after] = [first[i], second[i]];
    if (before && after) rates.set(id, computeNodeRates(before, after, seconds));
  }
  return { snapshot, seconds, rates };
}

/** Null for one that is dead or loading: the snapshot says so. */
export async function fetchNodeCounters(ctx: Context, node: RedisNode): Promise<NodeCounters | null> {
  const response = await queryNodeBatch(node, [["INFO", "stats"]], { ...ctx, timeoutMs: QUERY_TIMEOUT_MS });
  if ("error" in response) return null;
  const stats = parseInfo(String(response.replies[0])).get("stats");
  const entries = Object.entries(COUNTER_FIELDS).map(([name, key]) => [name, Number(stats?.get(key) ?? 0)]);
  return Object.fromEntries(entries) as NodeCounters;
}

/** A restart in between sets counters back: then what it has counted since is what is known. */
export function computeNodeRates(before: NodeCounters, after: NodeCounters, seconds: number): NodeRates {
  const names = Object.keys(COUNTER_FIELDS) as (keyof NodeRates)[];
  const computeRate = (name: keyof NodeRates) =>
    (after[name] >= before[name] ? after[name] - before[name] : after[name]) / seconds;
  return Object.fromEntries(names.map((name) => [name, computeRate(name)])) as NodeRates;
}
