import { queryNodeBatch } from "../../cluster/status/batch-query.ts";
import type { RedisNode } from "../../config/topology.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../../engine/context.ts";
import { CENSUS_MARKER } from "../../render/monitoring/census-commands.ts";
import { getReplicationInfo, parseInfo } from "../../redis/info.ts";
import { REPLICA_BACKGROUND_COMMANDS } from "../../render/monitoring/write-commands.ts";

/**
 * The per-second rates of a node's counters, without a key census. On a replica, `commands` excludes replicated commands.
 * `commandMicros` counts the time spent running those commands, in µs.
 */
export type NodeCounterRates = Record<keyof typeof COUNTER_FIELDS | "commands" | "commandMicros", number>;

const COUNTER_FIELDS = {
  hits: "keyspace_hits",
  misses: "keyspace_misses",
  input: "total_net_input_bytes",
  output: "total_net_output_bytes",
  evicted: "evicted_keys",
  expired: "expired_keys",
} as const;

/** The counters of a node. `hits` includes `censusHits`, and the command counters depend on `isMaster`. */
export interface NodeCounters {
  isMaster: boolean;
  counts: Record<keyof NodeCounterRates | "censusHits", number>;
}

const BACKGROUND_COMMANDS = new Set(REPLICA_BACKGROUND_COMMANDS);

/**
 * Fetches a node's counters from `INFO`. Returns null if the node is down or loading, which the snapshot
 * reports.
 */
export async function fetchNodeCounters(ctx: Context, node: RedisNode): Promise<NodeCounters | null> {
  // One command returns all counters of the same moment.
  const response = await queryNodeBatch(node, [["INFO", "stats", "replication", "commandstats"]], {
    ...ctx,
    timeoutMs: QUERY_TIMEOUT_MS,
  });
  if ("error" in response) return null;
  const text = String(response.replies[0]);
  const info = parseInfo(text);
  const isMaster = getReplicationInfo(info).role === "master";
  const totals = { commands: 0, commandMicros: 0, censusHits: 0 };
  for (const [, name = "", calls, micros] of text.matchAll(/^cmdstat_([^:]+):calls=(\d+),usec=(\d+)/gm)) {
    if (name === CENSUS_MARKER.command) totals.censusHits = CENSUS_MARKER.hitsPerCall * Number(calls);
    if (!isMaster && BACKGROUND_COMMANDS.has(name)) continue;
    totals.commands += Number(calls);
    totals.commandMicros += Number(micros);
  }
  const stats = info.get("stats");
  const entries = Object.entries(COUNTER_FIELDS).map(([name, key]) => [name, Number(stats?.get(key) ?? 0)]);
  return { isMaster, counts: { ...Object.fromEntries(entries), ...totals } as NodeCounters["counts"] };
}

/**
 * Computes per-second rates from two samples. If a restart reset a counter in between, uses the count since
 * the restart. Returns null if the node's role has changed.
 */
export function computeNodeCounterRates(
  { counts: before, isMaster: wasMaster }: NodeCounters,
  { counts: after, isMaster }: NodeCounters,
  seconds: number,
): NodeCounterRates | null {
  if (isMaster !== wasMaster) return null;
  const names = Object.keys(after) as (keyof typeof after)[];
  const computeRate = (name: keyof typeof after) =>
    (after[name] >= before[name] ? after[name] - before[name] : after[name]) / seconds;
  const { censusHits, ...rates } = Object.fromEntries(
    names.map((name) => [name, computeRate(name)]),
  ) as typeof after;
  // Another tool's MEMORY USAGE, such as that of `redis-cli --memkeys`, leaves the hits unknown.
  return { ...rates, hits: rates.hits >= censusHits ? rates.hits - censusHits : NaN };
}
