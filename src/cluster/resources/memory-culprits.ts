import { formatBytes } from "../../base/units.ts";
import { formatRoughDuration } from "../../base/durations.ts";
import type { KeyCensusSummary, KeyGroup, MemoryOverhead } from "../key-groups/key-census.ts";
import { findLargestKeyFamily } from "../key-groups/key-families.ts";
import { describeMemoryHolders, type HeldPart } from "./memory-holders.ts";
import {
  forecastMsUntilFull,
  getMasterMemory,
  hasDataChanged,
  hasHistoryChanged,
  haveKeysChanged,
  mayNameMissingKeys,
  splitMemory,
  STEADY_GROWTH_SHARE,
  type MasterMemoryUsage,
} from "./memory-usage.ts";
import type { ClientGroup } from "./node-activity-report.ts";
import type { Snapshot } from "../snapshot.ts";

/** A group of keys or another part of the master's memory. */
export interface MemoryCulprit {
  kind: "keys" | HeldPart | "backlog" | "replicas" | "unexplained";
  /** A pattern such as `cart:*:items`, or a phrase such as `client buffers`. It contains no secret. */
  name: string;
  /** Null unless `kind` is `keys`. */
  group: KeyGroup | null;
  /** Set if the keys are in several databases. `group` then has the main one. */
  databases?: number[];
  /** The clients that hold most of a part other than keys, if they are known. */
  client?: ClientGroup | null;
  bytes: number;
  /** The growth that makes it a culprit, or null if its size does. */
  growth: { bytes: number; ms: number } | null;
}

/** The share of the used memory from which growth counts as the cause. Otherwise, size does. */
const MIN_GROWTH_SHARE = 0.05;
const MIN_SIZE_SHARE = 0.1;
/** A second culprit is named if it has this share of the first one. */
const SECOND_CULPRIT_SHARE = 0.25;
/** The default backlog takes at most a quarter of `maxmemory`, and grows to that size on every cluster. */
const LARGE_BACKLOG_SHARE = 1 / 3;

/**
 * Returns what fills the master's memory: up to two culprits, the main one first. Empty if the master's memory is unknown or
 * nothing stands out. The first of these that applies decides:
 *
 * 1. parts other than keys that have grown since the last census
 * 2. anything that has grown since that census's baseline
 * 3. anything that is large
 */
export function findMemoryCulprits(snapshot: Snapshot): MemoryCulprit[] {
  const memory = getMasterMemory(snapshot);
  if (memory === null) return [];
  const census = snapshot.keyCensus ?? null;
  const selectLargest = (list: MemoryCulprit[], minShare: number) => {
    const sorted = mergeKeyFamily(list)
      .toSorted((one, other) => getBlamedBytes(other) - getBlamedBytes(one))
      .slice(0, 2);
    const minBytes = Math.max(
      minShare * memory.usedBytes,
      ...sorted.map((each) => SECOND_CULPRIT_SHARE * getBlamedBytes(each)),
    );
    return sorted.filter((each) => getBlamedBytes(each) >= minBytes);
  };
  const selectGrowing = (list: MemoryCulprit[], minShare: number) =>
    selectLargest(
      list.filter(({ growth }) => growth !== null),
      minShare,
    );
  const all = [
    ...listKeyCandidates(snapshot, memory),
    ...listOverheadCandidates(snapshot, memory, census?.baseline ?? null),
  ];
  const choices = [
    selectGrowing(listOverheadCandidates(snapshot, memory, census), MIN_SIZE_SHARE),
    selectGrowing(all, forecastMsUntilFull(snapshot) === null ? MIN_GROWTH_SHARE : STEADY_GROWTH_SHARE),
    selectLargest(
      all.map((each) => ({ ...each, growth: null })),
      MIN_SIZE_SHARE,
    ),
  ];
  return choices.find((culprits) => culprits.length > 0) ?? [];
}

const getBlamedBytes = ({ growth, bytes }: MemoryCulprit) => growth?.bytes ?? bytes;

/** Adds up the similar groups of many tenants or databases, because a bystander can be larger than each of them. */
function mergeKeyFamily(list: readonly MemoryCulprit[]): readonly MemoryCulprit[] {
  const family = findLargestKeyFamily(
    new Map(list.flatMap((each) => (each.group === null ? [] : [[each.group, getBlamedBytes(each)]]))),
  );
  if (family === null) return list;
  const members = list.filter(({ group }) => group !== null && family.members.includes(group));
  const growth = members[0]?.growth ?? null;
  const databases = [...new Set(family.members.map(({ database }) => database))];
  const merged: MemoryCulprit = {
    kind: "keys",
    name: family.total.pattern,
    group: family.total,
    ...(databases.length > 1 && { databases }),
    bytes: family.total.bytes,
    growth: growth && { ...growth, bytes: members.reduce((sum, each) => sum + getBlamedBytes(each), 0) },
  };
  return [merged, ...list.filter((each) => !members.includes(each))];
}

/** Lists the parts other than keys that can fill the memory, with their growth since an earlier moment. */
function listOverheadCandidates(
  snapshot: Snapshot,
  memory: MasterMemoryUsage,
  earlier: Pick<KeyCensusSummary, "time" | "overhead"> | null,
): MemoryCulprit[] {
  const { overhead, maxBytes } = memory;
  const toCandidate = (
    culprit: Pick<MemoryCulprit, "kind" | "name" | "client">,
    parts: readonly (keyof MemoryOverhead)[],
  ): MemoryCulprit => {
    const sum = (sizes: MemoryOverhead) => parts.reduce((total, part) => total + sizes[part], 0);
    const bytes = sum(overhead);
    const growth = earlier && {
      bytes: bytes - sum(earlier.overhead),
      ms: snapshot.observedAt - earlier.time,
    };
    return { ...culprit, group: null, bytes, growth };
  };
  const hasLargeBacklog = overhead.backlog > LARGE_BACKLOG_SHARE * (maxBytes || Infinity);
  return [
    ...describeMemoryHolders(snapshot, memory).map(({ parts, ...culprit }) => toCandidate(culprit, parts)),
    toCandidate({ kind: "replicas", name: "the replicas' output buffers" }, ["replicas"]),
    ...(hasLargeBacklog
      ? [toCandidate({ kind: "backlog", name: "the replication backlog" }, ["backlog"])]
      : []),
  ];
}

/** Lists the groups of the last census, and the memory that it does not explain. */
function listKeyCandidates(
  { keyCensus: census = null, observedAt }: Snapshot,
  memory: MasterMemoryUsage,
): MemoryCulprit[] {
  const isReplaced = census !== null && hasHistoryChanged(memory, census);
  const { unexplained: bytes } = splitMemory(memory, isReplaced ? null : census);
  const unexplained = {
    kind: "unexplained",
    name: "memory that no key census explains",
    group: null,
    bytes,
  } as const;
  if (census === null || isReplaced) return [{ ...unexplained, growth: null }];
  const { time, baseline } = census;
  const isOutdated = hasDataChanged(memory, census);
  return [
    ...(mayNameMissingKeys(memory, census) ? [] : census.groups).map(
      ({ growthBytes, ...group }): MemoryCulprit => {
        const growth =
          baseline === null || growthBytes === null ? null : { bytes: growthBytes, ms: time - baseline.time };
        return { kind: "keys", name: group.pattern, group, bytes: group.bytes, growth };
      },
    ),
    {
      ...unexplained,
      growth: isOutdated
        ? { bytes, ms: observedAt - time }
        : baseline && { bytes: bytes - baseline.unexplainedBytes, ms: observedAt - baseline.time },
    },
  ];
}

/** Formats a count with thousands separators. */
export const formatCount = (count: number): string => count.toLocaleString("en-US");

/** Names a culprit without its size, such as "`queue:mailers` (1 list in db 0, no TTL)". */
function nameMemoryCulprit({ name, group, databases }: MemoryCulprit): string {
  if (group === null) return name;
  const { type, keys, bytes, bytesWithoutTtl, bytesWithFieldTtl, largestKeyBytes, jobs } = group;
  const kind = jobs === undefined ? `${type} keys` : `${jobs.framework} jobs`;
  const count = keys === 1 ? `1 ${type}` : `${formatCount(keys)} ${kind}`;
  const finished = jobs === undefined ? "" : `, about ${Math.round(10 * jobs.finishedShare) * 10}% finished`;
  const largest = keys > 1 && hasDominantKey(group) ? `, the largest ${formatBytes(largestKeyBytes)}` : "";
  const percent = Math.round((100 * bytesWithoutTtl) / bytes);
  const expiry = bytesWithFieldTtl >= bytes / 2 ? "whose fields expire" : "with a TTL";
  const ttl = percent === 0 ? expiry : percent === 100 ? "no TTL" : `${percent}% without a TTL`;
  return `\`${name}\` (${count} in ${nameDatabases(group, databases)}${largest}${finished}, ${ttl})`;
}

/** Names a culprit without any figure that changes, for a label of a metric. */
export function labelMemoryCulprit({ name, group, databases }: MemoryCulprit): string {
  if (group === null) return name;
  const ttl = group.bytesWithoutTtl >= group.bytes / 2 ? ", no TTL" : "";
  return `${name} (${group.type}, ${nameDatabases(group, databases)}${ttl})`;
}

const nameDatabases = ({ database }: KeyGroup, databases: readonly number[] | undefined) =>
  databases === undefined ? `db ${database}` : `${databases.length} databases`;

/** Returns true if one key has most of a group's bytes. */
export const hasDominantKey = ({ largestKeyBytes, bytes }: KeyGroup): boolean => largestKeyBytes >= bytes / 2;

/**
 * Describes what fills the master's memory, such as "`queue:mailers` (1 list in db 0, no TTL) grew by 3 GiB in 1 hour".
 * The text is safe for alerts and logs. Returns null if the master's memory is unknown.
 */
export function describeMemoryCause(snapshot: Snapshot): string | null {
  const memory = getMasterMemory(snapshot);
  if (memory === null) return null;
  const culprits = findMemoryCulprits(snapshot);
  const describe = (culprit: MemoryCulprit) => {
    const { bytes, growth, kind } = culprit;
    const name = nameMemoryCulprit(culprit);
    if (growth === null) return `${formatBytes(bytes)} is ${kind === "unexplained" ? "" : "in "}${name}`;
    const total = growth.bytes < 0.95 * bytes ? ` to ${formatBytes(bytes)}` : "";
    return `${name} grew by ${formatBytes(growth.bytes)}${total} in ${formatRoughDuration(growth.ms)}`;
  };
  const cause = culprits.map(describe).join(", and ") || "no group of keys stands out";
  return `${cause}${describeCensusDoubt(snapshot, memory)}`;
}

/** A census that is older than this is mentioned (ms). */
const RECENT_CENSUS_MS = 10 * 60_000;

function describeCensusDoubt({ keyCensus: census, observedAt }: Snapshot, memory: MasterMemoryUsage): string {
  if (census == null) return "";
  const ageMs = observedAt - census.time;
  const isOutdated = haveKeysChanged(memory, census) || hasHistoryChanged(memory, census);
  const kind = census.stopReason !== null ? "incomplete " : isOutdated ? "outdated " : "";
  return kind === "" && ageMs < RECENT_CENSUS_MS
    ? ""
    : ` (${kind}key census of ${formatRoughDuration(ageMs)} ago)`;
}
