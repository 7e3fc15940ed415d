import { getPersistenceInfo, parseInfo, getServerInfo } from "../../redis/info.ts";
import { parseLatencyLatest, parseSlowlog } from "../../redis/diagnostic-replies.ts";
import type { LostWrites, DivergencePoint } from "../../state/lost-writes-store.ts";
import type { RedisNode, Topology } from "../../config/topology.ts";
import { formatSeconds, formatDuration } from "../../base/units.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";

/**
 * Timeout for queries while lost writes are collected. It is long because collection runs in the background
 * and the node may be busy with a full resync.
 */
export const LOST_WRITES_QUERY_TIMEOUT_MS = 10_000;
/**
 * A command or latency event that blocks the server for less than this is not considered the cause of a
 * failover.
 */
const MIN_STALL_MS = 500;

type ReplacementDiagnosis = Pick<LostWrites, "cause" | "advice">;

/**
 * Determines why a master was replaced, from its uptime, slow log and latency events after it has rejoined.
 * Also returns advice on the settings that would have protected its last writes.
 */
export async function diagnoseMasterReplacement(
  ctx: Context,
  node: RedisNode,
  { at, aofPosition }: DivergencePoint,
): Promise<ReplacementDiagnosis> {
  const since = aofPosition?.observedAt ?? at;
  const [info, slowlog, latency] = await withNodeConnection(
    ctx,
    node,
    (redis) => redis.callPipelined([["INFO"], ["SLOWLOG", "GET", 50], ["LATENCY", "LATEST"]]),
    LOST_WRITES_QUERY_TIMEOUT_MS,
  );
  const server = parseInfo(typeof info === "string" ? info : "");
  const startedAt = ctx.clock.now() - (getServerInfo(server).uptimeSeconds ?? 0) * 1000;
  const advice = buildAdvice(ctx.topology);
  // Redis computes the uptime from two timestamps in whole seconds (server.c, genRedisInfoString), so
  // `startedAt` can be up to one second too early.
  if (startedAt > since - 1000) return { cause: "the master's process exited", advice: advice.crash };
  // Allow one second of tolerance: slow log timestamps are in whole seconds.
  const [longest] = parseSlowlog(slowlog)
    .filter(({ time, durationMicros }) => time >= since - 1000 && durationMicros / 1000 >= MIN_STALL_MS)
    .toSorted((a, b) => b.durationMicros - a.durationMicros);
  if (longest !== undefined) {
    // Omit the arguments, because this text goes into the history and into notifications.
    const name = longest.command[0]?.toUpperCase() ?? "command";
    return {
      cause: `${name} blocked the master for ${formatSeconds(longest.durationMicros / 1000)}`,
      advice: advice.stall,
    };
  }
  const [event] = parseLatencyLatest(latency)
    .filter(({ time, ms }) => time >= since - 1000 && ms >= MIN_STALL_MS)
    .toSorted((a, b) => b.ms - a.ms);
  if (event !== undefined)
    return {
      cause: `${event.event} blocked the master for ${formatSeconds(event.ms)}`,
      advice: advice.stall,
    };
  const disk =
    getPersistenceInfo(server).lastAofWriteOk === false ? ", and its AOF writes to disk failed" : "";
  return { cause: `the master stopped responding to the Sentinels${disk}`, advice: advice.stall };
}

function buildAdvice({ durability, sentinel }: Topology): { crash: string; stall: string } {
  const durabilityAdvice =
    durability === "confirmed"
      ? "clients that wait for replica acknowledgment were notified that these writes were not replicated"
      : "set `durability: confirmed` so that clients can detect unreplicated writes";
  const downAfterAdvice = `setting sentinel.downAfter above ${formatDuration(sentinel.downAfterMs)} would have given the master more time to recover`;
  return { crash: durabilityAdvice, stall: `${durabilityAdvice}; ${downAfterAdvice}` };
}
