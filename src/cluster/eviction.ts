import { getDirectiveValue, type RedisNode } from "../config/topology.ts";
import { parseSize } from "../base/units.ts";
import type { RedisStatus } from "./snapshot.ts";

type MemoryStatus = Pick<RedisStatus, "memoryBytes" | "maxMemoryBytes" | "evictionPolicy">;

/**
 * Estimates how many additional bytes of keys a running node would evict immediately if its configured memory
 * settings were applied.
 *
 * Redis accepts a `maxmemory` below the current usage and evicts keys until the limit is met.
 */
export function estimateEvictedBytes(node: RedisNode, status: MemoryStatus): number {
  const getSetting = (name: string, fallback: string) => getDirectiveValue(node, name) ?? fallback;
  const used = status.memoryBytes ?? 0;
  const currentExcess = getEvictableBytes(used, status.maxMemoryBytes ?? 0, status.evictionPolicy);
  const newExcess = getEvictableBytes(
    used,
    parseSize(getSetting("maxmemory", "0")) ?? 0,
    getSetting("maxmemory-policy", NO_EVICTION),
  );
  return Math.max(0, newExcess - currentExcess);
}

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

function getEvictableBytes(used: number, limit: number, policy: string | null): number {
  return limit === 0 || (policy ?? NO_EVICTION) === NO_EVICTION ? 0 : Math.max(0, used - limit);
}
