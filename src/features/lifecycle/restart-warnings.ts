import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";
import type { Context } from "../../engine/context.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { getDirectiveValue, type NodeId, type RedisNode } from "../../config/topology.ts";
import { LogReader } from "../../runtimes/shared/logs/log-reader.ts";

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
/** The log line that Redis 6.2 to 8 and Valkey write when they have finished loading (`loadDataFromDisk`). */
const DB_LOADED_PATTERN = /^DB loaded from (?:disk|append only file): (\d{1,5}\.\d+) seconds/;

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
  const lines = await new LogReader(id, () => ctx.runtime.logs.listFiles(id), LOG_TAIL_BYTES).tail(
    LOG_TAIL_LINES,
  );
  const lastLoadSeconds = lines
    // allow-text-match: a log line of Redis
    .map(({ message }) => DB_LOADED_PATTERN.exec(message)?.[1])
    .findLast((each) => each !== undefined);
  return describeLongDataLoadTime(node, status, Number(lastLoadSeconds ?? 0) * 1000);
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
  const bytes = memoryBytes ?? 0;
  const count = Object.values(keys ?? {}).reduce((sum, each) => sum + each, 0);
  // `key-load-delay` simulates a slow disk, in µs per key.
  const delay = Number(getDirectiveValue(node, "key-load-delay") ?? 0);
  const minLoadMs = Math.max((bytes / MAX_LOAD_BYTES_PER_SECOND) * 1000, (count * delay) / 1000);
  if (Math.max(lastLoadMs, minLoadMs) < SLOW_START_THRESHOLD_MS) return null;
  const format = (ms: number) => prettyMs(ms, { unitCount: 2, secondsDecimalDigits: 0 });
  if (lastLoadMs >= minLoadMs)
    return `${node.id} took ${format(lastLoadMs)} to load its data at its last start`;
  return `${node.id} needs at least ${format(minLoadMs)} to load its data (${count} keys, ${prettyBytes(bytes)})`;
}
