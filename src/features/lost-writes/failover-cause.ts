import { getPersistenceInfo, parseInfo, getServerInfo } from "../../redis/info.ts";
import { parseLatencyLatest, parseSlowlog } from "../../redis/diagnostic-replies.ts";
import type { lostWritesSchema, DivergencePoint } from "../../state/lost-writes-store.ts";
import type { RedisNode, Topology } from "../../config/topology.ts";
import { formatSeconds, formatDuration } from "../../base/units.ts";
import { withNode, type Context } from "../../engine/context.ts";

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

type ReplacementDiagnosis = Pick<lostWritesSchema, "cause" | "advice">;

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
  const [info, slowlog, latency] = await withNode(
    ctx,
    node,
    (redis) => redis.callPipelined([["INFO"], ["SLOWLOG", "GET", 50], ["LATENCY", "LATEST"]]),
    LOST_WRITES_QUERY_TIMEOUT_MS,
  );
  const server = parseInfo(typeof info === "string" ? info : "");
  const startedAt = ctx.clock.now() - (getServerInfo(server).uptimeSeconds ?? 0) * 1000;
  const advice = buildAdvice(ctx.topology);
  if (startedAt > since) return { cause: "its process ended", advice: advice.crash };
  // Allow one second of tolerance: slow log timestamps are in whole seconds.
  const [longest] = parseSlowlog(slowlog)
    .filter(({ time, durationMicros }) => time >= since - 1000 && durationMicros / 1000 >= MIN_STALL_MS)
    .toSorted((a, b) => b.durationMicros - a.durationMicros);
  if (longest !== undefined) {
    // Omit the arguments, because this text goes into the history and into notifications.
    const name = longest.command[0]?.toUpperCase() ?? "command";
    return {
      cause: `${name} held it up for ${formatSeconds(longest.durationMicros / 1000)}`,
      advice: advice.stall,
    };
  }
  const [event] = parseLatencyLatest(latency)
    .filter(({ time, ms }) => time >= since - 1000 && ms >= MIN_STALL_MS)
    .toSorted((a, b) => b.ms - a.ms);
  if (event !== undefined)
    return { cause: `${event.event} held it up for ${formatSeconds(event.ms)}`, advice: advice.stall };
  const disk = getPersistenceInfo(server).lastAofWriteOk === false ? ", and its disk refused writes" : "";
  return { cause: `it answered the Sentinels no more${disk}`, advice: advice.stall };
}

function buildAdvice({ durability, sentinel }: Topology): { crash: string; stall: string } {
  const durabilityAdvice =
    durability === "confirmed"
      ? "clients that wait for a replica were told that these did not reach one"
      : "durability: confirmed lets clients know of such writes";
  const downAfterAdvice = `a sentinel.downAfter above ${formatDuration(sentinel.downAfterMs)} would have waited for it`;
  return { crash: durabilityAdvice, stall: `${durabilityAdvice}; ${downAfterAdvice}` };
}
