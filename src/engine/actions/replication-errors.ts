import type { RedisConnection } from "../../redis/connection.ts";
import { parseInfo, getServerInfo, getStatsInfo, type ParsedInfo } from "../../redis/info.ts";
import { EXTERNAL_MASTER_RECORD, type ReplicationErrorCounters } from "../../state/adoption-records.ts";
import type { Context } from "../context.ts";

/**
 * Parses the counters that show whether a server has rejected replicated commands. Returns null if
 * `INFO everything` lacks one.
 *
 * A replica that rejects a command from its master advances its offset anyway and only increments
 * `unexpected_error_replies` (`afterErrorReply` in networking.c).
 */
export function parseReplicationErrorCounters(info: ParsedInfo): ReplicationErrorCounters | null {
  const { runId } = getServerInfo(info);
  const rejected = getStatsInfo(info).rejectedCommands;
  const marker = /^calls=(\d+)/.exec(info.get("commandstats")?.get("cmdstat_lolwut") ?? "")?.[1] ?? "0";
  if (runId === null || rejected === null) return null;
  return { runId, rejected, markerCalls: Number(marker) };
}

/**
 * Reads the counters of an adopted server while it is the master, as the baseline for a later rollback.
 *
 * `INFO` does not report a `CONFIG RESETSTAT`. So this first runs `LOLWUT`, which applications do not use:
 * its call count disappears if the statistics are reset.
 */
export async function readReplicationErrorBaseline(
  redis: RedisConnection,
): Promise<ReplicationErrorCounters | null> {
  const [, info] = await redis.callPipelined([
    ["LOLWUT", "VERSION", "1"],
    ["INFO", "everything"],
  ]);
  return parseReplicationErrorCounters(parseInfo(String(info)));
}

/** Records a new baseline just before the adopted server is demoted, so that an earlier restart does not prevent a rollback. */
export async function renewReplicationErrorBaseline(
  { runtime }: Context,
  redis: RedisConnection,
): Promise<void> {
  const errorBaseline = await readReplicationErrorBaseline(redis);
  const externalMaster = await runtime.store.read(EXTERNAL_MASTER_RECORD);
  if (externalMaster !== null)
    await runtime.store.write(EXTERNAL_MASTER_RECORD, { ...externalMaster, errorBaseline });
}
