/** A time that was written down: wall clock ms. */
export interface TimeWindow {
  since: number;
  until: number;
}

/** A clock may be put right by this much without a word: ms. */
const CLOCK_SKEW_TOLERANCE_MS = 10_000;

/**
 * Whether it lasts. One that begins in the future was written down by a clock that was ahead, and is over: by the right one it
 * would last for as long as that was wrong. assets/pause-timer.sh has the same rule.
 */
export function isWindowActive({ since, until }: TimeWindow, now: number): boolean {
  return now < until && since - now <= CLOCK_SKEW_TOLERANCE_MS;
}
