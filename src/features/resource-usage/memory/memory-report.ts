import { advise, setting, toSuggestedAction, vedette, type SuggestedAction } from "../../../base/remedy.ts";
import { formatBytes, HOUR_MS } from "../../../base/units.ts";
import { formatRoughDuration } from "../../../base/durations.ts";
import { adaptRemedy } from "../../../cluster/advice/adapt-remedy.ts";
import type {
  KeyCensusSummary,
  KeyGroup,
  LargeKey,
  WithGrowth,
} from "../../../cluster/key-groups/key-census.ts";
import { describeMemoryCause, formatCount } from "../../../cluster/resources/memory-culprits.ts";
import { getMemoryCure } from "../../../cluster/resources/memory-cure.ts";
import {
  forecastMsUntilFull,
  getMasterMemory,
  isCensusOutdated,
  isNearlyFull,
  MEMORY_PART_LABELS,
  splitMemory,
  type MemoryPart,
} from "../../../cluster/resources/memory-usage.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { isCacheByDesign, type NodeId, type Topology } from "../../../config/topology.ts";
import { selectCensusReplica } from "./census-policy.ts";

/** What uses the master's memory, as `vedette top` and the console show it. Sizes are in bytes, and times in Unix ms. */
export interface MemoryReport {
  /**
   * Null if the master is unknown or does not reply.
   *
   * The census is then all that is known.
   */
  master: {
    node: NodeId;
    usedBytes: number;
    /** 0 means no limit. */
    maxBytes: number;
    /** Null unless the memory grows steadily. */
    secondsUntilFull: number | null;
    /** They add up to `usedBytes`. `unexplained` includes growth since the census. */
    parts: Record<MemoryPart, number>;
    /** What fills the memory, as text. */
    cause: string;
  } | null;
  /** The suggested fix. Null unless the memory is nearly full or will be soon. */
  cure: SuggestedAction | null;
  census:
    | (Pick<KeyCensusSummary, "time" | "durationMs" | "node" | "keys" | "stopReason"> & {
        /** True if the census is old, or the data has changed or been replaced since. */
        isOutdated: boolean;
        /** The time of the census from which growth is measured. */
        baselineTime: number | null;
      })
    | null;
  /** How to get a complete and current census. Null if there is one. */
  censusAdvice: SuggestedAction | null;
  /** The 20 largest groups of keys. */
  groups: WithGrowth<KeyGroup>[];
  /** The 10 largest keys of at least 256 KiB. */
  largeKeys: WithGrowth<LargeKey>[];
}

/** Combines the master's present memory with the last key census. */
export function buildMemoryReport(
  topology: Topology,
  snapshot: Snapshot,
  largeKeys: readonly WithGrowth<LargeKey>[],
): MemoryReport {
  const census = snapshot.keyCensus ?? null;
  const memory = getMasterMemory(snapshot);
  const msUntilFull = forecastMsUntilFull(snapshot);
  const needsCure = memory !== null && (isNearlyFull(memory) || msUntilFull !== null);
  const isOutdated =
    census !== null &&
    (Math.abs(snapshot.observedAt - census.time) > 2 * (topology.supervisor.keyCensusMs ?? HOUR_MS) ||
      (memory !== null && isCensusOutdated(memory, census)));
  const isCurrent = census?.stopReason === null && !isOutdated;
  return {
    master: memory && {
      node: memory.node,
      usedBytes: memory.usedBytes,
      maxBytes: memory.maxBytes,
      secondsUntilFull: msUntilFull && Math.round(msUntilFull / 1000),
      parts: splitMemory(memory, census),
      cause: describeMemoryCause(snapshot) ?? "",
    },
    cure:
      needsCure && !isCacheByDesign(topology)
        ? toSuggestedAction(adaptRemedy(topology, getMemoryCure(topology, snapshot)))
        : null,
    census: census && {
      time: census.time,
      durationMs: census.durationMs,
      node: census.node,
      keys: census.keys,
      stopReason: census.stopReason,
      isOutdated,
      baselineTime: census.baseline?.time ?? null,
    },
    censusAdvice: isCurrent
      ? null
      : toSuggestedAction(adaptRemedy(topology, getCensusAdvice(topology, snapshot))),
    groups: census?.groups ?? [],
    largeKeys: census === null ? [] : [...largeKeys],
  };
}

function getCensusAdvice({ supervisor }: Topology, snapshot: Snapshot) {
  const master = getMasterMemory(snapshot)?.node;
  if (selectCensusReplica(snapshot) === null && master !== undefined)
    return advise`no replica is in sync; to count the keys on the master, which slows its clients, run ${vedette`top ${master} --census`}`;
  const isOff = supervisor.keyCensusMs === null ? advise` (${setting("supervisor.keyCensus")} is off)` : "";
  return advise`to count the keys now, run ${vedette`top --census`}${isOff}`;
}

/** Describes the master's usage, such as `redis-1 uses 3.6 GiB of 4 GiB (90%), and will be full in 40 minutes`. */
export function describeMemoryUsage({
  master,
}: {
  master: Omit<NonNullable<MemoryReport["master"]>, "parts" | "cause"> | null;
}): string {
  if (master === null)
    return "the master's memory is unknown, because it is down, accepts no connection or is not confirmed by the Sentinels";
  const { node, usedBytes, maxBytes, secondsUntilFull } = master;
  const limit =
    maxBytes === 0
      ? ", without a limit"
      : ` of ${formatBytes(maxBytes)} (${formatShare(usedBytes, maxBytes)})`;
  const forecast =
    secondsUntilFull === null ? "" : `, and will be full in ${formatRoughDuration(secondsUntilFull * 1000)}`;
  return `${node} uses ${formatBytes(usedBytes)}${limit}${forecast}`;
}

/** Describes when and where the keys were counted, and whether the result is incomplete or outdated. */
export function describeCensus({ census }: MemoryReport, now: number): string {
  if (census === null) return "no key census has been taken yet";
  const { time, node, keys, stopReason, isOutdated, baselineTime } = census;
  const kind = stopReason !== null ? "incomplete " : isOutdated ? "outdated " : "";
  const reason = stopReason === null ? "" : ` (${stopReason})`;
  const growth =
    baselineTime === null ? "" : `; growth is over the ${formatRoughDuration(time - baselineTime)} before it`;
  return `${kind}key census of ${formatCount(keys)} ${keys === 1 ? "key" : "keys"} on ${node}, ${formatRoughDuration(now - time)} ago${reason}${growth}`;
}

/** Lists the parts of the memory with their labels, largest first. Omits those below 0.1%, except the unexplained one. */
export function listMemoryParts({ parts, usedBytes }: NonNullable<MemoryReport["master"]>) {
  const isPart = (name: string): name is MemoryPart => name in parts;
  return Object.keys(MEMORY_PART_LABELS)
    .filter(isPart)
    .filter((part) => part === "unexplained" || parts[part] >= usedBytes / 1000)
    .map((part) => ({ part, label: MEMORY_PART_LABELS[part], bytes: parts[part] }))
    .sort((one, other) => other.bytes - one.bytes);
}

/** Formats a share as a whole percentage. */
export const formatShare = (part: number, whole: number): string =>
  `${Math.round((100 * part) / whole) || 0}%`;

/** Formats a change in bytes with its sign, or a dash if it is unknown. */
export const formatGrowth = (bytes: number | null): string =>
  bytes === null ? "-" : `${bytes > 0 ? "+" : ""}${formatBytes(bytes)}`;
