import type { KeyCountBaseline } from "../status/maintenance-status.ts";

/**
 * The minimum expected key count for a drop to be significant. Fewer keys, such as those of a queue,
 * disappear in normal use.
 */
export const KEY_DROP_MIN_KEYS = 10;

/** A large drop in the key count. Both counts are summed over the affected databases. */
export interface KeyCountDrop {
  expected: number;
  actual: number;
  /** The affected databases, by names such as `db0`. */
  databases: string[];
}

/**
 * Detects a loss of keys that TTLs do not explain: more than half of the keys in one database, or all keys.
 * Returns null if there is no such drop.
 *
 * @param keys the current key count per database, from `INFO keyspace`
 * @param now wall clock time in ms
 * @param cacheDatabases the numbers of the databases that are flushed routinely
 */
export function detectKeyCountDrop(
  baseline: KeyCountBaseline,
  keys: Record<string, number>,
  now: number,
  cacheDatabases: readonly number[] = [],
): KeyCountDrop | null {
  const isWatched = (db: string) => !cacheDatabases.includes(Number(db.slice(2)));
  const counts = Object.keys(baseline.keys)
    .filter(isWatched)
    .map((db) => ({
      databases: [db],
      expected: estimateRemainingKeys(baseline, db, now),
      actual: keys[db] ?? 0,
    }));
  const dropped = counts.filter(
    (count) => count.expected >= KEY_DROP_MIN_KEYS && count.actual < count.expected / 2,
  );
  if (dropped.length > 0) return sumCounts(dropped);
  const total = sumCounts(counts);
  const isEmpty = Object.entries(keys).every(([db, count]) => count === 0 || !isWatched(db));
  return isEmpty && total.expected > 0 ? total : null;
}

/**
 * Estimates how many of a database's keys should still exist. Keys with a TTL are assumed to survive at the
 * same rate as the sampled ones, or not at all if there is no sample.
 */
function estimateRemainingKeys(
  { keys, expires, sampledExpiryTimes }: KeyCountBaseline,
  db: string,
  now: number,
): number {
  const keysWithTtl = expires[db] ?? 0;
  const survivalRate =
    sampledExpiryTimes.length === 0
      ? 0
      : sampledExpiryTimes.filter((expiresAt) => expiresAt > now).length / sampledExpiryTimes.length;
  return Math.floor((keys[db] ?? 0) - keysWithTtl + keysWithTtl * survivalRate);
}

function sumCounts(counts: readonly KeyCountDrop[]): KeyCountDrop {
  return {
    expected: counts.reduce((sum, { expected }) => sum + expected, 0),
    actual: counts.reduce((sum, { actual }) => sum + actual, 0),
    databases: counts.flatMap(({ databases }) => databases),
  };
}

/**
 * Creates an empty baseline for a cluster that the user emptied on purpose, so that no drop is reported
 * before the next backup.
 */
export function createEmptyKeyCountBaseline(time: number): KeyCountBaseline {
  return { id: null, location: "", time, keys: {}, expires: {}, sampledExpiryTimes: [], drop: null };
}
