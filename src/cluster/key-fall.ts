import type { Snapshot } from "./snapshot.ts";
import type { KeyCountBaseline } from "./upkeep-seen.ts";

/** So few keys come and go by themselves: those of a queue, say. */
export const KEY_DROP_MIN_KEYS = 10;

/** Far fewer keys than were to be expected, in the databases that it happened to. */
export interface KeyCountDrop {
  expected: number;
  actual: number;
}

/**
 * Whether keys have gone that no lifetime has ended: more than half of those in some database, or all there were. `keys` as INFO
 * tells them now, per database. Null: nothing of the kind.
 */
export function detectKeyCountDrop(
  baseline: KeyCountBaseline,
  keys: Record<string, number>,
  now: number,
): KeyCountDrop | null {
  const counts = Object.keys(baseline.keys).map((db) => ({
    expected: estimateRemainingKeys(baseline, db, now),
    actual: keys[db] ?? 0,
  }));
  const dropped = counts.filter(
    (count) => count.expected >= KEY_DROP_MIN_KEYS && count.actual < count.expected / 2,
  );
  if (dropped.length > 0) return sumCounts(dropped);
  const total = sumCounts(counts);
  const isEmpty = Object.values(keys).every((count) => count === 0);
  return isEmpty && total.expected > 0 ? total : null;
}

/** Of keys with a lifetime so many are left as of those whose end was looked at; none where nobody has looked. */
function estimateRemainingKeys({ keys, expires, ends }: KeyCountBaseline, db: string, now: number): number {
  const keysWithTtl = expires[db] ?? 0;
  const survivalRate =
    ends.length === 0 ? 0 : ends.filter((expiresAt) => expiresAt > now).length / ends.length;
  return Math.floor((keys[db] ?? 0) - keysWithTtl + keysWithTtl * survivalRate);
}

function sumCounts(counts: readonly KeyCountDrop[]): KeyCountDrop {
  return counts.reduce(
    (total, count) => ({ expected: total.expected + count.expected, actual: total.actual + count.actual }),
    {
      expected: 0,
      actual: 0,
    },
  );
}

/** The same of the keys that the master has now, where there are enough of them to tell anybody. */
export function detectMasterKeyCountDrop({
  keysKept,
  master,
  nodes,
  observedAt,
}: Snapshot): KeyCountDrop | null {
  const status = nodes.find(({ node }) => node === master?.node);
  if (!keysKept || status?.state !== "up" || status.keys === null) return null;
  const drop = detectKeyCountDrop(keysKept, status.keys, observedAt);
  return drop !== null && drop.expected >= KEY_DROP_MIN_KEYS ? drop : null;
}

/** For a cluster that was emptied by name: nothing is to be expected of it until its next backup. */
export function createEmptyKeyBaseline(time: number): KeyCountBaseline {
  return { id: null, place: "", time, keys: {}, expires: {}, ends: [], fell: null };
}
