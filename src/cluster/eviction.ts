import { settingOf, type RedisNode } from "../topology/model.ts";
import { parseSize } from "../topology/units.ts";
import type { RedisSeen } from "./snapshot.ts";

type MemorySeen = Pick<RedisSeen, "memoryBytes" | "maxMemoryBytes" | "evictionPolicy">;

/**
 * The amount of keys that a running node would drop at once if it got what the topology says of memory, beyond what it drops as it is:
 * bytes. A lower `maxmemory` is not refused by Redis, and deletes until it is met.
 */
export function newlyEvicted(node: RedisNode, seen: MemorySeen): number {
  const said = (name: string, usual: string) => settingOf(node, name) ?? usual;
  const used = seen.memoryBytes ?? 0;
  const now = surplus(used, seen.maxMemoryBytes ?? 0, seen.evictionPolicy);
  const then = surplus(used, parseSize(said("maxmemory", "0")) ?? 0, said("maxmemory-policy", NEVER));
  return Math.max(0, then - now);
}

/**
 * The changes in an order in which no key is deleted on the way: a policy that deletes none before a lower `maxmemory`, any other
 * one after a higher `maxmemory`. The replication backlog counts toward `maxmemory`, so it is resized first.
 *
 * @param textOf the name of the setting and its new value
 */
export function inSafeOrder<T>(changes: readonly T[], textOf: (change: T) => string): T[] {
  const place = (change: T) => {
    const text = textOf(change);
    if (text.startsWith("repl-backlog-size ")) return 0;
    return !text.startsWith("maxmemory-policy ") ? 1 : text.includes(NEVER) ? 0 : 2;
  };
  return changes.toSorted((one, other) => place(one) - place(other));
}

const NEVER = "noeviction";

function surplus(used: number, limit: number, policy: string | null): number {
  return limit === 0 || (policy ?? NEVER) === NEVER ? 0 : Math.max(0, used - limit);
}
