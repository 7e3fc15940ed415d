/** A recorded time interval, in wall-clock ms since the epoch. */
export interface TimeWindow {
  since: number;
  until: number;
}

/** The largest backward clock adjustment that does not invalidate a time window, in ms. */
const CLOCK_SKEW_TOLERANCE_MS = 10_000;

/**
 * Returns whether a time window is still active.
 *
 * A window that starts more than 10 s in the future was recorded while the clock was ahead, and counts as
 * expired. Otherwise it would be extended by the clock error. `assets/pause-timer.sh` applies the same rule.
 */
export function isTimeWindowActive({ since, until }: TimeWindow, now: number): boolean {
  return now < until && since - now <= CLOCK_SKEW_TOLERANCE_MS;
}

/**
 * Returns true if `ms` have passed between the wall-clock times `since` and `now`. Like a time window, the wait is also
 * over if it starts in the future. Use it for every interval, backoff and grace period on the wall clock.
 */
export function hasElapsed(since: number, ms: number, now: number): boolean {
  return !isTimeWindowActive({ since, until: since + ms }, now);
}
