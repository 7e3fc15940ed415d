import { getDirectiveValue, type RedisNode } from "../topology/model.ts";
import { parseSize } from "../topology/units.ts";
import type { RedisStatus } from "./snapshot.ts";

type MemoryStatus = Pick<RedisStatus, "memoryBytes" | "maxMemoryBytes" | "evictionPolicy">;

/**
 * The amount of keys that a running node would drop at once if it got what the topology says of memory, beyond what it drops as it is:
 * bytes. A lower `maxmemory` is not refused by Redis, and deletes until it is met.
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
 * The changes in an order in which no key is deleted on the way: a policy that deletes none before a lower `maxmemory`, any other
 * one after a higher `maxmemory`. The replication backlog counts toward `maxmemory`, so it is resized first.
 *
 * @param textOf the name of the setting and its new value
 */
export function sortChangesToAvoidEviction<T>(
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
