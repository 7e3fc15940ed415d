import { getPersistenceInfo, parseInfo, getServerInfo } from "../../redis/info.ts";
import { parseLatencyLatest, parseSlowlog } from "../../redis/slow.ts";
import type { lostWritesSchema, DivergencePoint } from "../../runtimes/lost-writes.ts";
import type { RedisNode, Topology } from "../../topology/model.ts";
import { formatSeconds, formatDuration } from "../../topology/units.ts";
import { withNode, type Context } from "../context.ts";

/** Nobody waits for it, and a node may be busy with the data that it copies: ms. */
export const LOST_WRITES_QUERY_TIMEOUT_MS = 10_000;
/** A command or latency event that holds a server up for less than this is no reason to replace it: ms. */
const MIN_STALL_MS = 500;

type ReplacementDiagnosis = Pick<lostWritesSchema, "cause" | "advice">;

/** Why a master was replaced, as it tells itself now that it follows, and what would have kept its last writes. */
export async function diagnoseMasterReplacement(
  ctx: Context,
  node: RedisNode,
  { at, place }: DivergencePoint,
): Promise<ReplacementDiagnosis> {
  const since = place?.observedAt ?? at;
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
  // The server keeps whole seconds.
  const [longest] = parseSlowlog(slowlog)
    .filter(({ time, durationMicros }) => time >= since - 1000 && durationMicros / 1000 >= MIN_STALL_MS)
    .toSorted((a, b) => b.durationMicros - a.durationMicros);
  if (longest !== undefined) {
    // Without its arguments: this stands in the history, and in what is sent to others.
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
