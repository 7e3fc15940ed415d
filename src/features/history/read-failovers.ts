import { LogReader } from "../../runtimes/shared/logs/log-reader.ts";
import type { NodeId, ClusterNode } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { searchLogs } from "./cluster-logs.ts";
import { reconstructFailovers, type ReconstructedFailover } from "./failover-history.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { NODE_FAILOVER_LINE_PATTERN, SENTINEL_EVENT_LINE_PATTERN } from "./failover-logs.ts";

/** Assumed upper bound on the time from the first to the last log line of a failover. */
const MAX_FAILOVER_DURATION_MS = 3_600_000;

const SAMPLE_LINES = 50;

/**
 * Reads the Sentinel and node logs and returns all failovers that they or the history record, oldest first.
 * @param since skips log files that were last written more than an hour before this time (Unix ms)
 */
export async function readFailovers(
  ctx: Context,
  events: readonly HistoryEvent[],
  since: number,
): Promise<ReconstructedFailover[]> {
  const { redis, sentinel } = ctx.topology;
  const readMatchingLines = (members: readonly ClusterNode[], pattern: RegExp) => {
    const ids = members.map(({ id }) => id);
    return searchLogs(ctx, ids, pattern, since - MAX_FAILOVER_DURATION_MS);
  };
  const [sentinels, nodes] = await Promise.all([
    readMatchingLines(sentinel.nodes, SENTINEL_EVENT_LINE_PATTERN),
    readMatchingLines(redis.nodes, NODE_FAILOVER_LINE_PATTERN),
  ]);
  return reconstructFailovers(ctx.topology, { events, sentinels, nodes });
}

/** Returns the Sentinels whose recent log lines are all in an unrecognized format. */
export async function findUnparsableSentinelLogs({ runtime, topology }: Context): Promise<NodeId[]> {
  const unparsable = await Promise.all(
    topology.sentinel.nodes.map(async ({ id }) => {
      const lines = await new LogReader(id, () => runtime.logs.listFiles(id)).tail(SAMPLE_LINES);
      return lines.some(({ message }) => message !== "") && !lines.some(({ hasTimestamp }) => hasTimestamp)
        ? [id]
        : [];
    }),
  );
  return unparsable.flat();
}
