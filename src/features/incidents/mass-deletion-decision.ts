import { pluralize } from "../../base/units.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import { formatIdTime, type Incident } from "../../cluster/incident.ts";
import {
  detectKeyCountDrop,
  KEY_DROP_MIN_KEYS,
  type KeyCountDrop,
} from "../../cluster/recovery/key-count-drop.ts";
import type { KeyCountBaseline } from "../../cluster/status/maintenance-status.ts";

/** How many `FLUSHALL` and `FLUSHDB` commands a server process has executed. */
export interface FlushCounts {
  all: number;
  database: number;
}

/** The master's key counts at one time. */
export interface KeyCountSample {
  /** A time at or before the count (Unix ms). */
  time: number;
  keys: Record<string, number>;
  /** The flushes since the previous sample, or null if they are unknown. */
  flushes: FlushCounts | null;
}

export interface MassDeletion extends KeyCountDrop {
  /** The counted command that explains it, if any. */
  flush: keyof FlushCounts | null;
  /** When the supervisor last saw the keys (Unix ms), or null if it was not running. */
  intactAt: number | null;
  /** Set if `expected` is the supervisor's count, because the last backup does not show the deletion. */
  isSinceBackup?: true;
}

/** A deletion is sudden if it takes more than half of a database, and at least this many keys, within this time. */
const SUDDEN_DELETIONS = [
  { keys: 100, ms: 3_000 },
  { keys: 1_000, ms: 10_000 },
] as const;

/** How long a caller must keep its samples, in ms. */
export const SAMPLE_WINDOW_MS = SUDDEN_DELETIONS[1].ms;

const toNumber = (db: string) => Number(db.slice(2));

/** Returns the drop since the baseline, without the databases that are flushed routinely. */
export function detectWatchedDrop(
  baseline: KeyCountBaseline,
  { keys, time }: Counts,
  cacheDatabases: readonly number[],
): KeyCountDrop | null {
  const drop = detectKeyCountDrop(baseline, keys, time, cacheDatabases);
  return drop !== null && drop.expected >= KEY_DROP_MIN_KEYS ? drop : null;
}

/** Returns the databases that still lack the keys of a reported deletion. */
export function listReportedDatabases({ drop, keys }: KeyCountBaseline): string[] {
  return drop === null ? [] : (drop.databases ?? Object.keys(keys));
}

/** Removes databases from earlier counts, so that the loss of those keys is not reported again. */
export function withoutDatabases<T extends Counts>(counts: T, databases: readonly string[]): T {
  const entries = Object.entries(counts.keys).filter(([db]) => !databases.includes(db));
  return { ...counts, keys: Object.fromEntries(entries) };
}

/**
 * Returns the part of a drop since the last backup that is a mass deletion: it is sudden, or a flush that the server has counted.
 * A queue that workers drain is neither.
 *
 * @param earlier the previous samples, oldest first. Without any, the backup is the previous sample.
 */
export function detectMassDeletion(
  baseline: KeyCountBaseline,
  earlier: readonly KeyCountSample[],
  now: KeyCountSample,
  cacheDatabases: readonly number[],
): MassDeletion | null {
  const drop = detectWatchedDrop(baseline, now, cacheDatabases);
  if (drop === null) return null;
  const restrictTo = (databases: readonly string[]) => {
    const others = Object.keys({ ...baseline.keys, ...now.keys }).filter((db) => !databases.includes(db));
    return detectKeyCountDrop(baseline, now.keys, now.time, others.map(toNumber));
  };
  const explained = [...listReportedDatabases(baseline), ...(baseline.drained ?? [])];
  const previous = earlier.at(-1) ?? withoutDatabases(baseline, explained);
  const countGone = (db: string) => (previous.keys[db] ?? 0) - (now.keys[db] ?? 0);
  const isHalved = (db: string) => countGone(db) > (previous.keys[db] ?? 0) / 2;

  // The server does not count flushes by database, so a routine one must not be blamed for a queue's last jobs.
  const routineFlushes = cacheDatabases.filter((db) => isHalved(`db${db}`)).length;
  const isFlushed = (db: string) =>
    isHalved(db) &&
    (countGone(db) >= KEY_DROP_MIN_KEYS || !explained.includes(db)) &&
    (now.flushes === null ||
      now.flushes.all > 0 ||
      (now.flushes.database > routineFlushes &&
        (cacheDatabases.length === 0 || countGone(db) >= KEY_DROP_MIN_KEYS)));
  const samples = [...earlier.slice(0, -1), previous];
  const isSudden = (db: string) => hasFallenSuddenly(db, restrictTo([db])?.expected ?? 0, samples, now);
  const deletion = restrictTo(drop.databases.filter((db) => isFlushed(db) || isSudden(db)));
  if (deletion === null) return null;

  // A count since the server's start can include an earlier FLUSHALL.
  const isAll = (now.flushes?.all ?? 0) > 0 && Object.keys(previous.keys).every(isHalved);
  const isCounted = now.flushes !== null && deletion.databases.every(isFlushed);
  const intactTimes = deletion.databases.map((db) =>
    isFlushed(db) ? previous.time : findPeakTime(db, samples),
  );
  return {
    ...deletion,
    flush: isCounted ? (isAll ? "all" : "database") : null,
    intactAt: earlier.length === 0 ? null : Math.min(...intactTimes),
  };
}

/**
 * Returns a flush between two samples of one server process. It needs no backup, so it also finds the keys that were written
 * since the last one. Without a counted flush, their deletion could be a queue that drains.
 *
 * @param lasting the previous sample's counts of the keys without a TTL
 */
export function detectFlush(
  previous: Counts & { lasting: Record<string, number> },
  { keys, flushes }: KeyCountSample,
  cacheDatabases: readonly number[],
): MassDeletion | null {
  const halved = Object.keys(previous.keys).filter((db) => (keys[db] ?? 0) < (previous.keys[db] ?? 0) / 2);
  const watched = halved.filter((db) => !cacheDatabases.includes(toNumber(db)));
  const routineFlushes = halved.length - watched.length;
  if (flushes === null || (flushes.all === 0 && flushes.database <= routineFlushes)) return null;
  const databases = watched.filter(
    (db) => (previous.lasting[db] ?? 0) - (keys[db] ?? 0) >= KEY_DROP_MIN_KEYS,
  );
  if (databases.length === 0) return null;
  const sum = (counts: Record<string, number>): number =>
    databases.reduce((total, db) => total + (counts[db] ?? 0), 0);
  return {
    expected: sum(previous.keys),
    actual: sum(keys),
    databases,
    flush: flushes.all > 0 ? "all" : "database",
    intactAt: previous.time,
    isSinceBackup: true,
  };
}

type Counts = Pick<KeyCountSample, "time" | "keys">;

function hasFallenSuddenly(db: string, expected: number, samples: readonly Counts[], now: Counts): boolean {
  return samples.some((sample) => {
    const gone = Math.min(sample.keys[db] ?? 0, expected) - (now.keys[db] ?? 0);
    // A large deletion may have been sudden at any time in a gap of the observations.
    const age = Math.min(now.time - sample.time, sample === samples.at(-1) ? SAMPLE_WINDOW_MS : Infinity);
    return gone > expected / 2 && SUDDEN_DELETIONS.some(({ keys, ms }) => gone >= keys && age <= ms);
  });
}

/** Returns the last time at which a database had its most keys. */
function findPeakTime(db: string, samples: readonly Counts[]): number {
  return samples.reduce((peak, each) => ((each.keys[db] ?? 0) >= (peak.keys[db] ?? 0) ? each : peak)).time;
}

/**
 * Returns the incident for a deletion that was detected at `time`.
 *
 * @param known the recorded incidents
 */
export function toDeletionIncident(
  { id, location, time: backupTime }: KeyCountBaseline,
  { expected, actual, databases, flush, ...deletion }: MassDeletion,
  time: number,
  known: readonly Incident[],
): Incident {
  const names = `${databases.length === 1 ? "database" : "databases"} ${formatList(databases.map((db) => db.slice(2)))}`;
  const earlier = known.filter(({ kind }) => kind === "mass-deletion");
  const firstId = `${formatIdTime(time)}-deletion`;
  const sameSecond = earlier.filter((each) => each.id.startsWith(firstId)).length;
  // A restore finds an unobserved flush in the archive. Its search must start after the earlier deletions.
  const searchStart = Math.max(backupTime, ...earlier.map((each) => each.time + 1_000));
  const intactAt = deletion.intactAt ?? (flush === null ? null : searchStart);
  const counts = deletion.isSinceBackup
    ? `from ${expected} to ${actual}`
    : `to ${actual}, and the last backup had ${expected} that should still exist`;
  return {
    id: sameSecond === 0 ? firstId : `${firstId}-${sameSecond + 1}`,
    kind: "mass-deletion",
    time,
    node: null,
    message: `most keys in ${names} were deleted: the count fell ${counts}`,
    amount: `${pluralize(expected - actual, "key")} in ${names}`,
    ...(id !== null && { backup: { id, location } }),
    ...(flush !== "all" && { databases: databases.map(toNumber) }),
    ...(flush !== null && { isFlush: true }),
    ...(intactAt !== null && { intactAt }),
  };
}
