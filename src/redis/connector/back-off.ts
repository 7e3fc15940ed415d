/** A Sentinel that restarts is back within a moment; one that is gone or full is left in peace: ms. */
const INITIAL_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 4_000;

/** How long to wait after so many failures in a row: ms. */
export function getBackoffMs(failures: number): number {
  return addJitter(Math.min(INITIAL_BACKOFF_MS * 2 ** failures, MAX_BACKOFF_MS));
}

/** Between half of it and all: clients that were cut off together would else return together, and be refused together. */
export function addJitter(ms: number): number {
  return ms * (0.5 + Math.random() / 2);
}
