import { LogReader } from "../../runtimes/logs/log-reader.ts";
import type { NodeId, ClusterNode } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { readLines } from "../logs/logs.ts";
import { failovers, type Failover } from "./failovers.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import { NODE_LINE, SENTINEL_LINE } from "./failover-logs.ts";

/** No failover takes longer from its first sign to its last: ms. */
const LONGEST_MS = 3_600_000;

const SAMPLE_LINES = 50;

/**
 * All failovers that the history, the Sentinels' logs and the nodes' logs tell of, oldest first. Logs that ended
 * well before `since` (wall clock ms) are not read.
 */
export async function readFailovers(
  ctx: Context,
  events: readonly HistoryEvent[],
  since: number,
): Promise<Failover[]> {
  const { redis, sentinel } = ctx.topology;
  const read = (of: readonly ClusterNode[], wanted: RegExp) => {
    const ids = of.map(({ id }) => id);
    return readLines(ctx, ids, wanted, since - LONGEST_MS);
  };
  const [sentinels, nodes] = await Promise.all([
    read(sentinel.nodes, SENTINEL_LINE),
    read(redis.nodes, NODE_LINE),
  ]);
  return failovers(ctx.topology, { events, sentinels, nodes });
}

/** Sentinels whose logs say something, and nothing in a form that can be read. */
export async function unreadableLogs({ runtime, topology }: Context): Promise<NodeId[]> {
  const unread = await Promise.all(
    topology.sentinel.nodes.map(async ({ id }) => {
      const lines = await new LogReader(id, () => runtime.logFiles(id)).tail(SAMPLE_LINES);
      return lines.some(({ message }) => message !== "") && !lines.some(({ stamped }) => stamped) ? [id] : [];
    }),
  );
  return unread.flat();
}
