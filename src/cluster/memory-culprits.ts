import prettyMs from "pretty-ms";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette, type Advice } from "../base/remedy.ts";
import { formatBytes, formatSize } from "../base/units.ts";
import { getDataBytes, type KeyCensusSummary, type KeyGroup } from "./key-census.ts";
import { findLargestKeyFamily } from "./key-groups/key-families.ts";
import {
  forecastMsUntilFull,
  getMasterMemory,
  hasDataChanged,
  haveKeysChanged,
  splitMemory,
  STEADY_GROWTH_SHARE,
  type MasterMemoryUsage,
} from "./memory-usage.ts";
import { getCurrentActivity, toClientLabel, type ClientGroup } from "./node-activity-report.ts";
import type { Snapshot } from "./snapshot.ts";

/** A group of keys or another part of the master's memory. */
export interface MemoryCulprit {
  kind: "keys" | "clients" | "backlog" | "replicas" | "scripts" | "unexplained";
  /** A pattern such as `cart:*:items`, or a phrase such as `client buffers`. It contains no secret. */
  name: string;
  /** Null unless `kind` is `keys`. */
  group: KeyGroup | null;
  /** Set if the keys are in several databases. `group` then has the main one. */
  databases?: number[];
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
 * 1. buffers and scripts that have grown since the last census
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

/** Returns the group of clients that holds most of the master's client buffers, if the supervisor has recorded one. */
function findBufferingClient(snapshot: Snapshot, { node, overhead }: MasterMemoryUsage): ClientGroup | null {
  const groups = getCurrentActivity(snapshot, node)?.report.clientGroups ?? [];
  const [largest] = groups.toSorted((one, other) => other.bufferBytes - one.bufferBytes);
  const total = groups.reduce((sum, { bufferBytes }) => sum + bufferBytes, 0);
  // The record can be half a minute old, so it may have seen only a part of the growth.
  return largest !== undefined && largest.bufferBytes > Math.max(total / 2, overhead.clients / 10)
    ? largest
    : null;
}

/** Lists the parts other than keys that can fill the memory, with their growth since an earlier moment. */
function listOverheadCandidates(
  snapshot: Snapshot,
  memory: MasterMemoryUsage,
  earlier: Pick<KeyCensusSummary, "time" | "overhead"> | null,
): MemoryCulprit[] {
  const { overhead, maxBytes } = memory;
  const client = findBufferingClient(snapshot, memory);
  const toCandidate = (
    kind: "clients" | "backlog" | "replicas" | "scripts",
    name: string,
  ): MemoryCulprit => ({
    kind,
    name,
    group: null,
    bytes: overhead[kind],
    growth: earlier && {
      bytes: overhead[kind] - earlier.overhead[kind],
      ms: snapshot.observedAt - earlier.time,
    },
  });
  const hasLargeBacklog = overhead.backlog > LARGE_BACKLOG_SHARE * (maxBytes || Infinity);
  return [
    toCandidate(
      "clients",
      client === null ? "client buffers" : `the buffers of client ${toClientLabel(client)}`,
    ),
    toCandidate("replicas", "the replicas' output buffers"),
    toCandidate("scripts", "cached scripts"),
    ...(hasLargeBacklog ? [toCandidate("backlog", "the replication backlog")] : []),
  ];
}

/** Lists the groups of the last census, and the memory that it does not explain. */
function listKeyCandidates(
  { keyCensus: census = null, observedAt }: Snapshot,
  memory: MasterMemoryUsage,
): MemoryCulprit[] {
  const { unexplained: bytes } = splitMemory(memory, census);
  const unexplained = {
    kind: "unexplained",
    name: "memory that no key census explains",
    group: null,
    bytes,
  } as const;
  if (census === null) return [{ ...unexplained, growth: null }];
  const { time, baseline, dataBytes } = census;
  const isOutdated = hasDataChanged(memory, census);
  // After a large deletion, the census may name keys that no longer exist.
  const hasShrunk = isOutdated && getDataBytes(memory.usedBytes, memory.overhead) < dataBytes;
  return [
    ...(hasShrunk ? [] : census.groups).map(({ growthBytes, ...group }): MemoryCulprit => {
      const growth =
        baseline === null || growthBytes === null ? null : { bytes: growthBytes, ms: time - baseline.time };
      return { kind: "keys", name: group.pattern, group, bytes: group.bytes, growth };
    }),
    {
      ...unexplained,
      growth: isOutdated
        ? { bytes, ms: observedAt - time }
        : baseline && { bytes: bytes - baseline.unexplainedBytes, ms: observedAt - baseline.time },
    },
  ];
}

/** Formats a duration in ms in its largest unit, such as `40 minutes`. */
export const formatRoughly = (ms: number): string =>
  prettyMs(Math.max(1_000, ms), { compact: true, verbose: true });

/** Formats a count with thousands separators. */
export const formatCount = (count: number): string => count.toLocaleString("en-US");

/** Names a culprit without its size, such as "`queue:mailers` (1 list in db 0, no TTL)". */
function nameMemoryCulprit({ name, group, databases }: MemoryCulprit): string {
  if (group === null) return name;
  const { type, keys, bytes, bytesWithoutTtl, largestKeyBytes } = group;
  const count = keys === 1 ? `1 ${type}` : `${formatCount(keys)} ${type} keys`;
  const largest = keys > 1 && hasDominantKey(group) ? `, the largest ${formatBytes(largestKeyBytes)}` : "";
  const percent = Math.round((100 * bytesWithoutTtl) / bytes);
  const ttl = percent === 0 ? "with a TTL" : percent === 100 ? "no TTL" : `${percent}% without a TTL`;
  return `\`${name}\` (${count} in ${nameDatabases(group, databases)}${largest}, ${ttl})`;
}

/** Names a culprit without any figure that changes, for a label of a metric. */
export function labelMemoryCulprit({ name, group, databases }: MemoryCulprit): string {
  if (group === null) return name;
  const ttl = group.bytesWithoutTtl >= group.bytes / 2 ? ", no TTL" : "";
  return `${name} (${group.type}, ${nameDatabases(group, databases)}${ttl})`;
}

const nameDatabases = ({ database }: KeyGroup, databases: readonly number[] | undefined) =>
  databases === undefined ? `db ${database}` : `${databases.length} databases`;

const hasDominantKey = ({ largestKeyBytes, bytes }: KeyGroup) => largestKeyBytes >= bytes / 2;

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
    return `${name} grew by ${formatBytes(growth.bytes)}${total} in ${formatRoughly(growth.ms)}`;
  };
  const cause = culprits.map(describe).join(", and ") || "no group of keys stands out";
  return `${cause}${describeCensusDoubt(snapshot, memory)}`;
}

/** A census that is older than this is mentioned (ms). */
const RECENT_CENSUS_MS = 10 * 60_000;

function describeCensusDoubt({ keyCensus: census, observedAt }: Snapshot, memory: MasterMemoryUsage): string {
  if (census == null) return "";
  const ageMs = observedAt - census.time;
  const kind =
    census.stopReason !== null ? "incomplete " : haveKeysChanged(memory, census) ? "outdated " : "";
  return kind === "" && ageMs < RECENT_CENSUS_MS ? "" : ` (${kind}key census of ${formatRoughly(ageMs)} ago)`;
}

/** Returns what to do about a master that is running out of memory. Every command in it works at `maxmemory`. */
export function getMemoryCure(snapshot: Snapshot): Advice {
  const [culprit] = findMemoryCulprits(snapshot);
  const memory = getMasterMemory(snapshot);
  const raise = advise`raise maxmemory in ${CONFIG_FILE} and run ${APPLY_CONFIG}`;
  if (culprit === undefined || memory === null) return advise`see ${vedette`top`}; to gain room, ${raise}`;
  const census = snapshot.keyCensus ?? null;
  const isCensusCurrent = census?.stopReason === null && !hasDataChanged(memory, census);
  const cure =
    culprit.kind === "unexplained" && !isCensusCurrent
      ? advise`count the keys now with ${vedette`top --census`}`
      : getCulpritCure(culprit, memory);
  return advise`${cure}; to gain time, ${raise}`;
}

function getCulpritCure({ kind, group }: MemoryCulprit, { node, maxBytes }: MasterMemoryUsage): Advice {
  if (group !== null) return getKeyGroupCure(group);
  if (kind === "clients")
    return advise`stop or fix the client, which usually does not read its replies (${vedette`top`} lists the buffers of each)`;
  if (kind === "replicas") return advise`find the replica that lags with ${vedette`status`}`;
  if (kind === "scripts")
    return advise`pass values to scripts as arguments, then run ${vedette`connect ${node} -- SCRIPT FLUSH`}`;
  if (kind === "backlog")
    return advise`lower ${setting("redis.config.repl-backlog-size")} to ${formatSize(Math.floor(maxBytes / 4))} or less and run ${APPLY_CONFIG}`;
  return advise`look for a collection with a few huge elements, whose size the census underestimates, and see ${vedette`connect ${node} -- MEMORY STATS`}`;
}

/** A glob pattern also matches the keys of other groups, so only a complete name gets a command that deletes. */
function getKeyGroupCure(group: KeyGroup): Advice {
  const { database, pattern, type, bytes, bytesWithoutTtl } = group;
  // Trimming a stream does not free the pending entries of its consumer groups.
  const acknowledge = type === "stream" ? " and make them acknowledge their pending entries (XACK)" : "";
  const stopGrowth = `stop the client that adds to this key, or start its consumers${acknowledge}`;
  if (!pattern.includes("*"))
    return advise`${stopGrowth}; only if its data may be lost, delete it with ${vedette`connect-master -- -n ${database} UNLINK ${pattern}`}`;
  if (hasDominantKey(group)) return advise`find the key's name with ${vedette`top`}; ${stopGrowth}`;
  // Job queues such as BullMQ and RQ keep each job in a key of its own, which a TTL would delete.
  const change =
    bytesWithoutTtl >= bytes / 2
      ? "if these keys are waiting jobs, start or add workers; if they may expire, make the application set a TTL"
      : "make the application shorten the TTL of these keys, or write fewer of them";
  return advise`${change}; list them with ${vedette`connect --role replica -- -n ${database} --scan --pattern ${pattern}`}`;
}
