import { setTimeout as delay } from "node:timers/promises";
import { stretchTimeout } from "./cpu-starvation.ts";

/** An injectable time source, so that tests of long timeouts can use a fake clock. All times are in ms. */
export interface Clock {
  /**
   * Returns the wall-clock time in ms since the Unix epoch. Use it for timestamps that users or other hosts
   * read.
   */
  now(): number;
  /** Returns the monotonic time in ms since an arbitrary start. Use it for durations and deadlines. */
  monotonic(): number;
  /** Resolves after `ms`, or immediately and without an error when `signal` aborts. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
}

/**
 * The longest delay that a timer supports, in ms (about 24 days). Used as the timeout for a frozen process,
 * which replies whenever it resumes.
 */
export const MAX_TIMER_MS = 2 ** 31 - 1;

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  async sleep(ms, signal) {
    try {
      // `ms` is negative if a deadline has passed, and Node.js would print a warning.
      await delay(Math.max(0, ms), undefined, signal ? { signal } : {});
    } catch (error) {
      if (!signal?.aborted) throw error;
    }
  },
};

/** The polling interval and timeout for `pollUntil`. */
export interface PollOptions {
  /** How long to poll before giving up, in ms. */
  timeoutMs: number;
  /** Applies `stretchTimeout` after every check, because an overload can begin during the wait. */
  stretches?: boolean;
  intervalMs?: number;
  /**
   * The maximum polling interval, in ms. Set it for an expensive condition: the interval then grows after a
   * slow check, so that polling on a busy host does not delay the awaited event.
   */
  maxIntervalMs?: number;
  clock?: Clock;
  signal?: AbortSignal;
  /**
   * Returns a progress indicator for work whose duration depends on the amount of data. The timeout restarts
   * whenever the value changes.
   */
  progress?: () => unknown;
}

/**
 * How many times progress is read per timeout period. Reading it can cost more than checking the condition.
 */
const PROGRESS_CHECKS_PER_TIMEOUT = 10;

/**
 * The polling interval as a multiple of the last check's duration. Only applies if
 * `PollOptions.maxIntervalMs` is set.
 */
const BACKOFF_FACTOR = 4;

/**
 * Polls `condition` until it returns something other than null, undefined or false.
 *
 * @returns that value, or null on timeout or abort. The condition is checked at least once, and once more at
 *   the deadline.
 */
export async function pollUntil<T>(
  condition: () => Promise<T | null | undefined | false>,
  options: PollOptions,
): Promise<T | null> {
  const { intervalMs = 50, maxIntervalMs = intervalMs, clock = systemClock, signal, progress } = options;
  let { timeoutMs } = options;
  let lastProgressAt = clock.monotonic();
  let progressReadAt = lastProgressAt;
  let lastProgress = await progress?.();
  for (;;) {
    const startedAt = clock.monotonic();
    const value = await condition();
    if (value !== null && value !== undefined && value !== false) return value;
    const now = clock.monotonic();
    if (options.stretches) timeoutMs = Math.max(timeoutMs, stretchTimeout(options.timeoutMs));
    if (progress !== undefined && now - progressReadAt >= timeoutMs / PROGRESS_CHECKS_PER_TIMEOUT) {
      const currentProgress = await progress();
      if (!Object.is(currentProgress, lastProgress)) lastProgressAt = now;
      lastProgress = currentProgress;
      progressReadAt = now;
    }
    const remainingMs = lastProgressAt + timeoutMs - now;
    // A slow check may have missed the end of the work, so only one that began after the deadline proves a stall.
    const isConclusive = progress === undefined || startedAt >= lastProgressAt + timeoutMs;
    if ((remainingMs <= 0 && isConclusive) || signal?.aborted) return null;
    const sleepMs = Math.max(intervalMs, Math.min(maxIntervalMs, BACKOFF_FACTOR * (now - startedAt)));
    await clock.sleep(Math.max(0, Math.min(sleepMs, remainingMs)), signal);
  }
}

/**
 * Polls `read` until `isDone` accepts its result. Returns the last result, also on timeout, so that the
 * caller can report how far the wait got.
 */
export async function pollLastValue<T>(
  read: () => Promise<T>,
  isDone: (last: T) => boolean,
  options: PollOptions,
): Promise<T> {
  let last: T | undefined;
  await pollUntil(async () => isDone((last = await read())), options);
  return last as T; // `pollUntil` checks at least once
}

/**
 * Polls `condition` without a timeout until it returns a value. Throws the reason of `signal` when that
 * aborts.
 */
export async function pollIndefinitely<T>(
  options: Pick<PollOptions, "intervalMs" | "clock"> & { signal: AbortSignal },
  condition: () => Promise<T | null>,
): Promise<T> {
  const result = await pollUntil(condition, { ...options, timeoutMs: Infinity });
  if (result === null || options.signal.aborted) throw options.signal.reason;
  return result;
}
