import type { WriterStamp } from "../../state/writer-record.ts";

/**
 * Decides whether another cluster uses this one's ID in the store, as the original of a cloned machine does. The one that has run
 * longer keeps the ID, so nothing that starts later can take it from a running cluster.
 *
 * @param own the last stamp that this cluster has written, or has tried to
 * @param runningSince when its oldest running data node started (Unix ms), or null if that is unknown
 * @returns null if the other cluster keeps the ID, and otherwise the value of `since` for the next stamp
 */
export function decideWriter(
  own: WriterStamp | null,
  stored: WriterStamp | null,
  runningSince: number | null,
  now: number,
): number | null {
  if (own === null) return now;
  const hasRestarted = runningSince !== null && runningSince > own.at;
  const isForeign = stored !== null && stored.at > own.at;
  if (isForeign && stored.since < (hasRestarted ? runningSince : own.since)) return null;
  return hasRestarted ? now : own.since;
}

/** A running cluster writes its next stamp within this time, in ms. */
const MAX_STAMP_INTERVAL_MS = 60_000;

/**
 * Returns how long a cluster must wait before the store can show that it is a copy, in ms. A clone of a running machine boots with
 * the newest stamp, as after a power cut, and only the original's next stamp tells the two apart.
 */
export function getProbationMs(
  own: WriterStamp | null,
  runningSince: number | null,
  bootId: string,
  now: number,
): number {
  if (own?.bootId === undefined || own.bootId === bootId || (runningSince ?? 0) <= own.at) return 0;
  return Math.min(MAX_STAMP_INTERVAL_MS, Math.max(0, own.at + MAX_STAMP_INTERVAL_MS - now));
}
