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
export const MAX_TIMER_MS = 2 ** 31 - 1;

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
export interface PollOptions {
  /** ms. */
  timeoutMs: number;
  intervalMs?: number;
  /**
   * For a condition that is work: after an answer that took long it rests longer, up to this (ms). On a busy machine the asking
   * would hold up what it waits for.
   */
  maxIntervalMs?: number;
  clock?: Clock;
  signal?: AbortSignal;
  /**
   * For what takes longer the more data there is: how far it is. The deadline begins anew whenever this has changed.
   */
  progress?: () => unknown;
}

/** How often progress is looked at within a deadline: it may cost more than the condition. */
const PROGRESS_CHECKS_PER_TIMEOUT = 10;

/** With `slowestMs`: how many times as long as an answer took it rests. */
const BACKOFF_FACTOR = 4;

/**
 * Asks `condition` again and again until it gives something other than null, undefined or false.
 *
 * Returns that value, or null once `deadlineMs` has passed (the condition is asked at least once, and once
 * more at the deadline).
 */
export async function pollUntil<T>(
  condition: () => Promise<T | null | undefined | false>,
  options: PollOptions,
): Promise<T | null> {
  const {
    timeoutMs,
    intervalMs = 50,
    maxIntervalMs = intervalMs,
    clock = systemClock,
    signal,
    progress,
  } = options;
  let lastProgressAt = clock.monotonic();
  let progressReadAt = lastProgressAt;
  let lastProgress = await progress?.();
  for (;;) {
    const startedAt = clock.monotonic();
    const value = await condition();
    if (value !== null && value !== undefined && value !== false) return value;
    const now = clock.monotonic();
    if (progress !== undefined && now - progressReadAt >= timeoutMs / PROGRESS_CHECKS_PER_TIMEOUT) {
      const currentProgress = await progress();
      if (!Object.is(currentProgress, lastProgress)) lastProgressAt = now;
      lastProgress = currentProgress;
      progressReadAt = now;
    }
    const remainingMs = lastProgressAt + timeoutMs - now;
    if (remainingMs <= 0 || signal?.aborted) return null;
    const sleepMs = Math.max(intervalMs, Math.min(maxIntervalMs, BACKOFF_FACTOR * (now - startedAt)));
    await clock.sleep(Math.min(sleepMs, remainingMs), signal);
  }
}

/** As `until`, for whoever has to tell how far it came: returns what was read last, whether that was enough or not. */
export async function pollLastValue<T>(
  read: () => Promise<T>,
  isDone: (last: T) => boolean,
  options: PollOptions,
): Promise<T> {
  let last: T | undefined;
  await pollUntil(async () => isDone((last = await read())), options);
  return last as T; // `until` asks at least once
}

/** As `until`, for as long as it takes. Throws the reason of `signal` once that has aborted. */
export async function pollIndefinitely<T>(
  options: Pick<PollOptions, "intervalMs" | "clock"> & { signal: AbortSignal },
  condition: () => Promise<T | null>,
): Promise<T> {
  const result = await pollUntil(condition, { ...options, timeoutMs: Infinity });
  if (result === null || options.signal.aborted) throw options.signal.reason;
  return result;
}
