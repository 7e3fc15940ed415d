import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";
import type { Context } from "../../engine/context.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { getDirectiveValue, type NodeId, type RedisNode } from "../../config/topology.ts";
import { LogReader } from "../../runtimes/shared/logs/log-reader.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";

/**
 * A start that takes at least this long, which is longer than a failover, triggers a warning before a
 * restart.
 */
const SLOW_START_THRESHOLD_MS = 5_000;
/** An upper bound on how fast any server loads its data, in bytes of memory per second. */
const MAX_LOAD_BYTES_PER_SECOND = 500e6;
/**
 * The number of log lines to search for the last load time. A healthy node logs only a few lines per save.
 */
const LOG_TAIL_LINES = 20_000;
const LOG_TAIL_BYTES = 128 * LOG_TAIL_LINES;
/**
 * The log lines that Redis 6.2 to 8 and Valkey write when they have finished loading (`loadDataFromDisk`): all data, or
 * an RDB file, which may be the base of an AOF.
 */
const DB_LOADED_PATTERNS = {
  all: /^DB loaded from (?:disk|append only file): (\d{1,5}\.\d+) seconds/,
  rdb: /^DB loaded from (?:disk|base file \S+\.rdb): (\d{1,5}\.\d+) seconds/,
};

/**
 * Returns a warning if the node will be slow to start, such as `redis-master took 1m 42s to load its data at
 * its last start`. Returns null otherwise.
 */
export async function getLongDataLoadWarning(
  ctx: Context,
  { nodes }: Snapshot,
  id: NodeId,
): Promise<string | null> {
  const node = ctx.topology.redis.nodes.find((each) => each.id === id);
  const status = nodes.find((each) => each.node === id);
  if (node === undefined || status === undefined) return null;
  return describeLongDataLoadTime(node, status, (await readLastLoadMs(ctx, id, "all")) ?? 0);
}

/** Returns how long a node took to load its data at its last start according to its log, in ms, or null if that is unknown. */
export async function readLastLoadMs(
  ctx: Context,
  id: NodeId,
  part: keyof typeof DB_LOADED_PATTERNS,
): Promise<number | null> {
  const lines = await new LogReader(id, () => ctx.runtime.logs.listFiles(id), LOG_TAIL_BYTES).tail(
    LOG_TAIL_LINES,
  );
  const lastLoadSeconds = lines
    // allow-text-match: a log line of Redis
    .map(({ message }) => DB_LOADED_PATTERNS[part].exec(message)?.[1])
    .findLast((each) => each !== undefined);
  return lastLoadSeconds === undefined ? null : Number(lastLoadSeconds) * 1000;
}

/** Returns a lower bound for the time in which a node loads data of this size, in ms. */
export function estimateMinLoadMs(
  node: RedisNode,
  { memoryBytes, keys }: Pick<RedisStatus, "memoryBytes" | "keys">,
): number {
  // `key-load-delay` simulates a slow disk, in µs per key.
  const delay = Number(getDirectiveValue(node, "key-load-delay") ?? 0);
  return Math.max(
    ((memoryBytes ?? 0) / MAX_LOAD_BYTES_PER_SECOND) * 1000,
    (sumKeyCounts(keys ?? {}) * delay) / 1000,
  );
}

/**
 * Describes a node's expected load time if it is long, and returns null otherwise.
 * @param lastLoadMs the duration of the last load. The data may have grown since, so a lower bound from the
 *   current size is also considered.
 */
export function describeLongDataLoadTime(
  node: RedisNode,
  { memoryBytes, keys }: RedisStatus,
  lastLoadMs: number,
): string | null {
  const minLoadMs = estimateMinLoadMs(node, { memoryBytes, keys });
  if (Math.max(lastLoadMs, minLoadMs) < SLOW_START_THRESHOLD_MS) return null;
  const format = (ms: number) => prettyMs(ms, { unitCount: 2, secondsDecimalDigits: 0 });
  if (lastLoadMs >= minLoadMs)
    return `${node.id} took ${format(lastLoadMs)} to load its data at its last start`;
  return `${node.id} needs at least ${format(minLoadMs)} to load its data (${sumKeyCounts(keys ?? {})} keys, ${prettyBytes(memoryBytes ?? 0)})`;
}
