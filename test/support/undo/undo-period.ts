import type { RedisConnection } from "../../../src/redis/connection.ts";
import { formatTime, getUnixTime, waitForNextSecond } from "../recovery/next-second.ts";

/** Runs `write` in seconds that have no other writes, and returns them as the period `FROM..TO` of `restore --undo`. */
export async function runInOwnSeconds(
  master: RedisConnection,
  write: () => Promise<unknown>,
): Promise<string> {
  await waitForWholeSecond(master);
  const from = getUnixTime();
  await write();
  const until = await waitForWholeSecond(master);
  return `${formatTime(from)}..${formatTime(until)}`;
}

/** The archive has the time at which the replica wrote its AOF, which it does before it acknowledges a write. */
async function waitForWholeSecond(master: RedisConnection): Promise<number> {
  await master.call("PUBLISH", "barrier", "");
  await master.call("WAIT", 1, 10_000);
  return waitForNextSecond();
}
