import { DAY_MS, HOUR_MS } from "../../../base/units.ts";
import { shortenName } from "../../../base/untrusted-names.ts";
import {
  CLIENT_MADE_PARTS,
  getDataBytes,
  getGroupId,
  MAX_LARGE_KEYS,
  type KeyCensusSummary,
  type KeyGroup,
  type LargeKey,
} from "../../../cluster/key-groups/key-census.ts";
import {
  splitMemory,
  STEADY_GROWTH_SHARE,
  type MasterMemoryUsage,
} from "../../../cluster/resources/memory-usage.ts";
import type { KeyCensusDetails, PastKeyCensus } from "../../../state/memory-records.ts";
import type { KeyScanResult } from "./scan-keys.ts";

const KEEP_MS = 7 * DAY_MS;
/** The newest censuses are all kept. Older ones are thinned out. */
const KEEP_NEWEST = 10;
const MAX_GROUPS = 20;
/** The shares of the used memory by which something must have grown since a census for it to be the baseline. */
const GROWTH_SHARES = { major: 0.2, minor: 0.05 };
const SIMILAR_RATE_FACTOR = 3;

const getKeyId = ({ database, name }: LargeKey) => `${database} ${shortenName(name)}`;

/** One run of the census, with the master's memory at its start. */
export interface KeyCensusRun extends Pick<KeyCensusSummary, "time" | "durationMs" | "node"> {
  memory: MasterMemoryUsage;
  /** True if the memory was growing steadily. */
  isGrowing: boolean;
  scan: KeyScanResult;
}

/**
 * Reduces a key that seems larger than all data. `MEMORY USAGE` extrapolates from the first elements of a collection, which
 * can be far larger than the others. A smaller key stays as it is, because the excess may belong to any other key.
 */
export function correctOverestimate(scan: KeyScanResult): KeyScanResult {
  const [key, ...otherKeys] = scan.largeKeys;
  const excess = scan.keyBytes - scan.dataBytes;
  if (key === undefined || key.bytes <= scan.dataBytes || excess >= key.bytes) return scan;
  const bySize = (one: { bytes: number }, other: { bytes: number }) => other.bytes - one.bytes;
  const reduce = (group: KeyGroup): KeyGroup => ({
    ...group,
    bytes: group.bytes - excess,
    bytesWithoutTtl: group.bytesWithoutTtl - (key.hasTtl ? 0 : excess),
    bytesWithFieldTtl: Math.min(group.bytesWithFieldTtl, group.bytes - excess),
    largestKeyBytes: key.bytes - excess,
  });
  return {
    ...scan,
    keyBytes: scan.dataBytes,
    groups: scan.groups
      .map((group) => (getGroupId(group) === getGroupId(key) ? reduce(group) : group))
      .sort(bySize),
    largeKeys: [{ ...key, bytes: key.bytes - excess }, ...otherKeys].sort(bySize),
  };
}

/** Compares a census with the earlier ones, and returns the new values of both records. */
export function summarizeCensus(
  { memory, isGrowing, scan, ...run }: KeyCensusRun,
  earlier: readonly PastKeyCensus[],
): { summary: KeyCensusSummary; details: KeyCensusDetails } {
  const { usedBytes, overhead } = memory;
  const { keys, keyBytes, stopReason } = scan;
  const history = earlier.filter(({ time }) => time < run.time && run.time - time <= KEEP_MS);
  const groups = scan.groups.slice(0, MAX_GROUPS);
  // An incomplete census knows only a lower bound of each size, which can prove growth but not shrinkage.
  const toGrowth = (bytes: number | null) => (stopReason !== null && (bytes ?? 0) < 0 ? null : bytes);
  const current: PastKeyCensus = {
    time: run.time,
    usedBytes,
    overhead,
    unexplainedBytes: Math.max(0, splitMemory(memory, scan).unexplained),
    groups: Object.fromEntries(groups.map((group) => [getGroupId(group), group.bytes])),
    unlistedGroupBytes: scan.groups[MAX_GROUPS]?.bytes ?? 0,
    largeKeys: Object.fromEntries(scan.largeKeys.map((key) => [getKeyId(key), key.bytes])),
  };
  const baseline = selectBaseline(history, groups, current, isGrowing);
  return {
    summary: {
      ...run,
      keys,
      keyBytes,
      stopReason,
      dataBytes: getDataBytes(usedBytes, overhead),
      overhead,
      replId: memory.replId,
      offset: memory.offset,
      evictedKeys: memory.evictedKeys,
      groups: groups.map((group) => ({
        ...group,
        growthBytes: baseline && toGrowth(measureGrowth(group, baseline, groups)),
      })),
      baseline: baseline && {
        time: baseline.time,
        overhead: baseline.overhead,
        unexplainedBytes: baseline.unexplainedBytes,
      },
    },
    details: {
      time: run.time,
      largeKeys: scan.largeKeys.map((key) => ({
        ...key,
        growthBytes: baseline && measureKeyGrowth(key, baseline),
      })),
      history: stopReason === null ? thinOut([...history, current], run.time) : history,
    },
  };
}

/**
 * Selects the census from which growth is measured. The previous one would not do, because nothing grows on a master that is
 * already full. The first of these that exists is taken:
 *
 * 1. during steady growth, the one at which that growth began
 * 2. the newest one of the last hour that was followed by major growth, so that the last small write is not blamed
 * 3. the newest one that was followed by minor growth, so that an import of earlier days is not blamed
 * 4. the oldest one
 */
function selectBaseline(
  history: readonly PastKeyCensus[],
  groups: readonly KeyGroup[],
  current: PastKeyCensus,
  isGrowing: boolean,
): PastKeyCensus | null {
  const { time, usedBytes, overhead, unexplainedBytes } = current;
  const hasGrownSince = (past: PastKeyCensus, share: number) =>
    [
      ...groups.map((group) => measureGrowth(group, past, groups) ?? 0),
      ...CLIENT_MADE_PARTS.map((part) => overhead[part] - past.overhead[part]),
      unexplainedBytes - past.unexplainedBytes,
    ].some((bytes) => bytes >= share * usedBytes);
  const recent = history.findLast((past) => isGrowing && hasGrownSince(past, STEADY_GROWTH_SHARE));
  if (recent !== undefined) return findStartOfGrowth(history, recent, current);
  return (
    history.findLast((past) => time - past.time <= HOUR_MS && hasGrownSince(past, GROWTH_SHARES.major)) ??
    history.findLast((past) => hasGrownSince(past, GROWTH_SHARES.minor)) ??
    history[0] ??
    null
  );
}

/** Goes back from `recent` for as long as the same group grew fastest, and at a similar rate as it has since then. */
function findStartOfGrowth(
  history: readonly PastKeyCensus[],
  recent: PastKeyCensus,
  current: PastKeyCensus,
): PastKeyCensus {
  const findFastestGroup = (from: PastKeyCensus, to: PastKeyCensus) =>
    Object.entries(to.groups)
      .map(([id, bytes]) => ({ id, rate: (bytes - (from.groups[id] ?? 0)) / (to.time - from.time) }))
      .reduce((fastest, each) => (each.rate > fastest.rate ? each : fastest), { id: "", rate: 0 });
  const latest = findFastestGroup(recent, current);
  let start = recent;
  for (const past of history.slice(0, history.indexOf(recent)).toReversed()) {
    const { id, rate } = findFastestGroup(past, start);
    if (id !== latest.id || rate <= latest.rate / SIMILAR_RATE_FACTOR) break;
    if (rate >= latest.rate * SIMILAR_RATE_FACTOR) break;
    start = past;
  }
  return start;
}

/**
 * Returns the least growth that a group can have had. Returns null if its keys were in other groups then, as when one more
 * tenant turns the tenant's name into a variable.
 */
function measureGrowth(group: KeyGroup, past: PastKeyCensus, current: readonly KeyGroup[]): number | null {
  const id = getGroupId(group);
  const before = past.groups[id];
  if (before !== undefined) return group.bytes - before;
  const [prefix = ""] = id.split("*");
  const regroupedBytes = Object.entries(past.groups)
    .filter(([other]) => prefix !== id && other.startsWith(prefix))
    .filter(([other]) => !current.some((each) => getGroupId(each) === other))
    .reduce((sum, [, bytes]) => sum + bytes, 0);
  return regroupedBytes > group.bytes / 10 ? null : Math.max(0, group.bytes - past.unlistedGroupBytes);
}

/** Returns null if the key was not among the largest, but may have been almost as large as it is now. */
function measureKeyGrowth(key: LargeKey, { largeKeys }: PastKeyCensus): number | null {
  const before = largeKeys[getKeyId(key)];
  if (before !== undefined) return key.bytes - before;
  const sizes = Object.values(largeKeys);
  return sizes.length < MAX_LARGE_KEYS || key.bytes > 10 * Math.min(...sizes) ? key.bytes : null;
}

/** Keeps one census for every 5 minutes of the last hour, every hour of the last day, and every 6 hours before that. */
function thinOut(history: readonly PastKeyCensus[], now: number): PastKeyCensus[] {
  return history.filter(({ time }, index) => {
    const ageMs = now - time;
    const stepMs = ageMs < HOUR_MS ? HOUR_MS / 12 : ageMs < DAY_MS ? HOUR_MS : 6 * HOUR_MS;
    const previous = history[index - 1]?.time ?? -Infinity;
    return (
      index >= history.length - KEEP_NEWEST || Math.floor(time / stepMs) !== Math.floor(previous / stepMs)
    );
  });
}
