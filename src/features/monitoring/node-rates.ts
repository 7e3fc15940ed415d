import { queryNodeBatch } from "../../cluster/batch-query.ts";
import type { RedisNode } from "../../config/topology.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../../engine/context.ts";
import { parseInfo } from "../../redis/info.ts";

/** The per-second rates of a node's counters. `commandMicros` counts the time spent running commands, in µs. */
export type NodeCounterRates = Record<keyof typeof COUNTER_FIELDS | "commandMicros", number>;

const COUNTER_FIELDS = {
  commands: "total_commands_processed",
  hits: "keyspace_hits",
  misses: "keyspace_misses",
  input: "total_net_input_bytes",
  output: "total_net_output_bytes",
  evicted: "evicted_keys",
  expired: "expired_keys",
} as const;

export type NodeCounters = Record<keyof NodeCounterRates, number>;

/**
 * Fetches a node's counters from `INFO`. Returns null if the node is down or loading, which the snapshot
 * reports.
 */
export async function fetchNodeCounters(ctx: Context, node: RedisNode): Promise<NodeCounters | null> {
  const response = await queryNodeBatch(
    node,
    [
      ["INFO", "stats"],
      ["INFO", "commandstats"],
    ],
    { ...ctx, timeoutMs: QUERY_TIMEOUT_MS },
  );
  if ("error" in response) return null;
  const stats = parseInfo(String(response.replies[0])).get("stats");
  const entries = Object.entries(COUNTER_FIELDS).map(([name, key]) => [name, Number(stats?.get(key) ?? 0)]);
  const durations = [...String(response.replies[1]).matchAll(/,usec=(\d+)/g)];
  const commandMicros = durations.reduce((sum, [, micros]) => sum + Number(micros), 0);
  return { ...Object.fromEntries(entries), commandMicros } as NodeCounters;
}

/**
 * Computes per-second rates from two samples. If a restart reset a counter in between, uses the count since
 * the restart.
 */
export function computeNodeCounterRates(
  before: NodeCounters,
  after: NodeCounters,
  seconds: number,
): NodeCounterRates {
  const names = Object.keys(after) as (keyof NodeCounterRates)[];
  const computeRate = (name: keyof NodeCounterRates) =>
    (after[name] >= before[name] ? after[name] - before[name] : after[name]) / seconds;
  return Object.fromEntries(names.map((name) => [name, computeRate(name)])) as NodeCounterRates;
}
