import { setTimeout as delay } from "node:timers/promises";

/** Time as an argument: tests of long timeouts pass their own. All times are milliseconds. */
export interface Clock {
  /** Wall clock, ms since the epoch: for records that people and other machines read. */
  now(): number;
  /** Monotonic, ms since an arbitrary start: for durations and deadlines. */
  monotonic(): number;
  /** Resolves after `ms`, or at once (without an error) when `signal` aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/** As long as a timer can be, 24 days in ms: a frozen process answers whenever it wakes. */
export const WHENEVER_MS = 2 ** 31 - 1;

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  async sleep(ms, signal) {
    try {
      await delay(ms, undefined, signal ? { signal } : {});
    } catch (error) {
      if (!signal?.aborted) throw error;
    }
  },
};

/** How `until` asks, and for how long. */
export interface Until {
  /** ms. */
  deadlineMs: number;
  everyMs?: number;
  /**
   * For a condition that is work: after an answer that took long it rests longer, up to this (ms). On a busy machine the asking
   * would hold up what it waits for.
   */
  slowestMs?: number;
  clock?: Clock;
  signal?: AbortSignal;
  /**
   * For what takes longer the more data there is: how far it is. The deadline begins anew whenever this has changed.
   */
  progress?: () => unknown;
}

/** How often progress is looked at within a deadline: it may cost more than the condition. */
const PROGRESS_SHARE = 10;

/** With `slowestMs`: how many times as long as an answer took it rests. */
const REST_SHARE = 4;

/**
 * Asks `condition` again and again until it gives something other than null, undefined or false.
 *
 * Returns that value, or null once `deadlineMs` has passed (the condition is asked at least once, and once
 * more at the deadline).
 */
export async function until<T>(
  condition: () => Promise<T | null | undefined | false>,
  options: Until,
): Promise<T | null> {
  const { deadlineMs, everyMs = 50, slowestMs = everyMs, clock = systemClock, signal, progress } = options;
  let moved = clock.monotonic();
  let asked = moved;
  let reached = await progress?.();
  for (;;) {
    const begun = clock.monotonic();
    const value = await condition();
    if (value !== null && value !== undefined && value !== false) return value;
    const now = clock.monotonic();
    if (progress !== undefined && now - asked >= deadlineMs / PROGRESS_SHARE) {
      const further = await progress();
      if (!Object.is(further, reached)) moved = now;
      reached = further;
      asked = now;
    }
    const left = moved + deadlineMs - now;
    if (left <= 0 || signal?.aborted) return null;
    const restMs = Math.max(everyMs, Math.min(slowestMs, REST_SHARE * (now - begun)));
    await clock.sleep(Math.min(restMs, left), signal);
  }
}

/** As `until`, for whoever has to tell how far it came: returns what was read last, whether that was enough or not. */
export async function readUntil<T>(
  read: () => Promise<T>,
  isEnough: (last: T) => boolean,
  options: Until,
): Promise<T> {
  let last: T | undefined;
  await until(async () => isEnough((last = await read())), options);
  return last as T; // `until` asks at least once
}

/** As `until`, for as long as it takes. Throws the reason of `signal` once that has aborted. */
export async function untilFound<T>(
  options: Pick<Until, "everyMs" | "clock"> & { signal: AbortSignal },
  condition: () => Promise<T | null>,
): Promise<T> {
  const found = await until(condition, { ...options, deadlineMs: Infinity });
  if (found === null || options.signal.aborted) throw options.signal.reason;
  return found;
}
