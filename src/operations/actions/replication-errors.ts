import type { RedisConnection } from "../../redis/client.ts";
import { parseInfo, serverInfo, type Info } from "../../redis/info.ts";
import { GUEST, type ErrorCounters } from "../../runtimes/notes.ts";
import type { Context } from "../context.ts";

/**
 * Reads the counters that show whether a server has rejected replicated commands; null if `INFO everything` lacks one.
 *
 * A replica that rejects a command from its master advances its offset anyway and only increments `unexpected_error_replies`
 * (afterErrorReply in networking.c).
 */
export function parseErrorCounters(info: Info): ErrorCounters | null {
  const { runId } = serverInfo(info);
  const rejected = info.get("stats")?.get("unexpected_error_replies") ?? "";
  const marker = /^calls=(\d+)/.exec(info.get("commandstats")?.get("cmdstat_lolwut") ?? "")?.[1] ?? "0";
  if (runId === null || !/^\d+$/.test(rejected)) return null;
  return { runId, rejected: Number(rejected), markerCalls: Number(marker) };
}

/**
 * Reads the counters of an adopted server while it is the master, as the baseline for a later rollback.
 *
 * INFO does not report a CONFIG RESETSTAT. So this first runs LOLWUT, which applications do not use: its call count disappears
 * if the statistics are reset.
 */
export async function readErrorBaseline(redis: RedisConnection): Promise<ErrorCounters | null> {
  const [, info] = await redis.callAll([
    ["LOLWUT", "VERSION", "1"],
    ["INFO", "everything"],
  ]);
  return parseErrorCounters(parseInfo(String(info)));
}

/** Records a new baseline just before the adopted server is demoted, so that an earlier restart does not prevent a rollback. */
export async function renewErrorBaseline({ runtime }: Context, redis: RedisConnection): Promise<void> {
  const errorBaseline = await readErrorBaseline(redis);
  const guest = await runtime.store.read(GUEST);
  if (guest !== null) await runtime.store.write(GUEST, { ...guest, errorBaseline });
}
