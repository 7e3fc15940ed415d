import { waitFor } from "../wait-timeout.ts";

export const getUnixTime = () => Math.floor(Date.now() / 1000);
export const formatTime = (time: number) => `${new Date(time * 1000).toISOString().slice(0, 19)}Z`;

/**
 * Waits until the next second starts and returns the one that just ended (Unix time). Recovery has a
 * resolution of one second, so this separates earlier writes from later ones.
 */
export async function waitForNextSecond(): Promise<number> {
  const now = getUnixTime();
  await waitFor("the next second", async () => getUnixTime() > now, { timeoutMs: 3_000, intervalMs: 20 });
  return now;
}
