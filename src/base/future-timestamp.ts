/** The tolerated clock skew between two hosts, in ms. */
const MAX_CLOCK_SKEW_MS = 5 * 60_000;

/**
 * Returns true if `time` is later than `now` by more than the tolerated clock skew, or is NaN.
 *
 * Such a timestamp comes from a wrong clock, or from an attacker who wants a forged backup to be the newest.
 */
export function isFutureTimestamp(time: number, now: number): boolean {
  return !(time <= now + MAX_CLOCK_SKEW_MS);
}
