import { advise, APPLY_CONFIG, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import { getDirectiveValue, getMaxMemory, type RedisNode } from "../../config/topology.ts";
import { formatBytes } from "../../base/units.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";

/** The settings that determine whether a master evicts keys. Null stands for the Redis default. */
export type MemorySettings = Pick<RedisStatus, "maxMemoryBytes" | "evictionPolicy">;

/** The directives behind `MemorySettings`. */
export const EVICTION_SETTINGS: ReadonlySet<string> = new Set(["maxmemory", "maxmemory-policy"]);

type MemoryStatus = MemorySettings & Pick<RedisStatus, "memoryBytes">;

/** Returns the memory settings that `vedette.yaml` gives a node. */
export function getMemorySettings(node: RedisNode): MemorySettings {
  return {
    maxMemoryBytes: getMaxMemory(node),
    evictionPolicy: getDirectiveValue(node, "maxmemory-policy")?.toLowerCase() ?? NO_EVICTION,
  };
}

/**
 * Estimates how many bytes of keys a master would evict immediately with the `next` settings, in addition to
 * those that its current settings evict. With a `volatile-*` policy, this is an upper bound.
 *
 * Redis accepts a `maxmemory` below the current usage and evicts keys until the limit is met.
 */
export function estimateEvictedBytes(next: MemorySettings, current: MemoryStatus): number {
  const used = current.memoryBytes ?? 0;
  return Math.max(0, Math.min(used, getComparableLimit(current, next)) - getEvictionLimit(next));
}

/** Returns true if some data set would lose more keys with the `next` settings than with the `current` ones. */
export function canEvictMore(next: MemorySettings, current: MemorySettings): boolean {
  return getEvictionLimit(next) < getComparableLimit(current, next);
}

/** Returns true unless the policy is `noeviction`. */
export function hasEvictingPolicy({ evictionPolicy }: MemorySettings): boolean {
  return (evictionPolicy ?? NO_EVICTION) !== NO_EVICTION;
}

/** Returns true if a master with these settings evicts keys when its memory is full. */
export function canEvictKeys(settings: MemorySettings): boolean {
  return hasEvictingPolicy(settings) && (settings.maxMemoryBytes ?? 0) > 0;
}

/** Formats settings such as `maxmemory 256 MiB and allkeys-lru`. */
export function formatMemorySettings({ maxMemoryBytes, evictionPolicy }: MemorySettings): string {
  return `maxmemory ${formatBytes(maxMemoryBytes ?? 0)} and ${evictionPolicy ?? NO_EVICTION}`;
}

/**
 * Estimates how many bytes of keys a replica would evict after its promotion that its master keeps. A replica
 * ignores `maxmemory` until then (`replica-ignore-maxmemory`), so nothing else reveals a limit that is too low.
 *
 * @returns null if the replica is above its limit and the master's settings are unknown. The replicas of a full
 *   cache are often slightly above the limit, so that alone proves nothing.
 */
export function estimatePromotionEviction(
  { nodes, master }: Pick<Snapshot, "nodes" | "master">,
  replica: RedisStatus,
): number | null {
  const { memoryBytes } = replica;
  const current = nodes.find(({ node, role }) => node === master?.node && role === "master");
  if (current !== undefined) return estimateEvictedBytes(replica, { ...current, memoryBytes });
  return (memoryBytes ?? 0) > getEvictionLimit(replica) ? null : 0;
}

/** Describes the eviction that promoting a replica is known to cause. Returns null if there is none. */
export function describePromotionEviction(
  snapshot: Pick<Snapshot, "nodes" | "master">,
  replica: RedisStatus,
): string | null {
  const bytes = estimatePromotionEviction(snapshot, replica) ?? 0;
  if (bytes === 0) return null;
  return `${replica.node} has ${formatMemorySettings(replica)}, so as master it would evict ${formatBytes(bytes)} of keys`;
}

/** The remediation for `describePromotionEviction`. */
export const PROMOTION_EVICTION_HINT = advise`give every node the master's maxmemory and maxmemory-policy in ${CONFIG_FILE}, then run ${APPLY_CONFIG} and ${vedette`doctor --fix`}`;

/**
 * Sorts setting changes so that no intermediate state evicts keys.
 *
 * `noeviction` is set before `maxmemory` is lowered, and any other policy is set after `maxmemory` is raised.
 * The replication backlog counts toward `maxmemory`, so it is resized first.
 *
 * @param formatChange formats a change as the setting's name followed by its new value
 */
export function sortConfigSetsToAvoidEviction<T>(
  changes: readonly T[],
  formatChange: (change: T) => string,
): T[] {
  const getRank = (change: T) => {
    const text = formatChange(change);
    if (text.startsWith("repl-backlog-size ")) return 0;
    return !text.startsWith("maxmemory-policy ") ? 1 : text.includes(NO_EVICTION) ? 0 : 2;
  };
  return changes.toSorted((one, other) => getRank(one) - getRank(other));
}

const NO_EVICTION = "noeviction";

/** Returns the memory usage above which keys are evicted, in bytes, or Infinity if they never are. */
function getEvictionLimit(settings: MemorySettings): number {
  return hasEvictingPolicy(settings) ? settings.maxMemoryBytes || Infinity : Infinity;
}

/** Like `getEvictionLimit`, but a `volatile-*` policy sets no limit on the keys that only `next` can evict. */
function getComparableLimit(current: MemorySettings, next: MemorySettings): number {
  const isVolatile = ({ evictionPolicy }: MemorySettings) => evictionPolicy?.startsWith("volatile-") === true;
  return isVolatile(current) && !isVolatile(next) ? Infinity : getEvictionLimit(current);
}
