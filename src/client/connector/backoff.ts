/**
 * The delay starts short because a restarted Sentinel returns quickly, and grows to avoid loading one that is
 * down or full (ms).
 */
const INITIAL_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 4_000;

/**
 * Returns the retry delay after a number of consecutive failures, in ms. The delay grows exponentially and
 * has jitter.
 */
export function getBackoffMs(failures: number): number {
  return addJitter(Math.min(INITIAL_BACKOFF_MS * 2 ** failures, MAX_BACKOFF_MS));
}

/**
 * Returns a random delay between 50% and 100% of `ms`. Without jitter, clients that disconnected together
 * would reconnect together and be rejected together.
 */
export function addJitter(ms: number): number {
  return ms * (0.5 + Math.random() / 2);
}
