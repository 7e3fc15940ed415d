/** By so much the clocks of two machines may differ, and nobody need be told: ms. */
const MAX_CLOCK_SKEW_MS = 5 * 60_000;

/**
 * Whether something says that it was made later than now: by a clock that was wrong once, or by somebody who wants to be the newest.
 * NaN, which is no time at all, is no better.
 */
export function isFutureTimestamp(time: number, now: number): boolean {
  return !(time <= now + MAX_CLOCK_SKEW_MS);
}
