import { persistenceInfo, parseInfo, serverInfo } from "../../redis/info.ts";
import { parseLatencyLatest, parseSlowlog } from "../../redis/slow.ts";
import type { LostWrites, Parting } from "../../runtimes/lost-writes.ts";
import type { RedisNode, Topology } from "../../topology/model.ts";
import { showSeconds, formatDuration } from "../../topology/units.ts";
import { withNode, type Context } from "../context.ts";

/** Nobody waits for it, and a node may be busy with the data that it copies: ms. */
export const PATIENCE_MS = 10_000;
/** A command or latency event that holds a server up for less than this is no reason to replace it: ms. */
const LONG_MS = 500;

type Reason = Pick<LostWrites, "cause" | "advice">;

/** Why a master was replaced, as it tells itself now that it follows, and what would have kept its last writes. */
export async function whyReplaced(ctx: Context, node: RedisNode, { at, place }: Parting): Promise<Reason> {
  const since = place?.seenAt ?? at;
  const [info, slow, latency] = await withNode(
    ctx,
    node,
    (redis) => redis.callAll([["INFO"], ["SLOWLOG", "GET", 50], ["LATENCY", "LATEST"]]),
    PATIENCE_MS,
  );
  const server = parseInfo(typeof info === "string" ? info : "");
  const startedAt = ctx.clock.now() - (serverInfo(server).uptimeSeconds ?? 0) * 1000;
  const advice = adviceFor(ctx.topology);
  if (startedAt > since) return { cause: "its process ended", advice: advice.crash };
  // The server keeps whole seconds.
  const [longest] = parseSlowlog(slow)
    .filter(({ time, micros }) => time >= since - 1000 && micros / 1000 >= LONG_MS)
    .toSorted((a, b) => b.micros - a.micros);
  if (longest !== undefined) {
    // Without its arguments: this stands in the history, and in what is sent to others.
    const name = longest.command[0]?.toUpperCase() ?? "command";
    return { cause: `${name} held it up for ${showSeconds(longest.micros / 1000)}`, advice: advice.stall };
  }
  const [event] = parseLatencyLatest(latency)
    .filter(({ time, ms }) => time >= since - 1000 && ms >= LONG_MS)
    .toSorted((a, b) => b.ms - a.ms);
  if (event !== undefined)
    return { cause: `${event.event} held it up for ${showSeconds(event.ms)}`, advice: advice.stall };
  const disk = persistenceInfo(server).lastAofWriteOk === false ? ", and its disk refused writes" : "";
  return { cause: `it answered the Sentinels no more${disk}`, advice: advice.stall };
}

function adviceFor({ durability, sentinel }: Topology): { crash: string; stall: string } {
  const confirmed =
    durability === "confirmed"
      ? "clients that wait for a replica were told that these did not reach one"
      : "durability: confirmed lets clients know of such writes";
  const longer = `a sentinel.downAfter above ${formatDuration(sentinel.downAfterMs)} would have waited for it`;
  return { crash: confirmed, stall: `${confirmed}; ${longer}` };
}
