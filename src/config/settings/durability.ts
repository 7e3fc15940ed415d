import type { DirectiveSet, TuningProfileName } from "./tuning-profiles.ts";

/**
 * The durability levels, which define the failures that an acknowledged write survives.
 *
 * - `async` adds no guarantee: the master replies before any replica has the write.
 * - `fenced` limits the writes that a partitioned master can accept and then lose. The master rejects writes
 *   after `min-replicas-max-lag` without contact with any replica, plus up to one second because it checks
 *   once per second.
 * - `confirmed` is for clients that use WAIT: a confirmed write is on a majority of the nodes, and a master
 *   with too few replicas for a majority rejects writes.
 */
export const DURABILITY_LEVELS = ["async", "fenced", "confirmed"] as const;
export type Durability = (typeof DURABILITY_LEVELS)[number];

/** With one replica, a fence would stop writes whenever a node is down. */
export const MIN_REPLICAS_FOR_DEFAULT_FENCE = 2;

/** Returns the level of a file that sets none. */
export function getDefaultDurability(profiles: readonly TuningProfileName[], replicas: number): Durability {
  return profiles.includes("cache") || replicas < MIN_REPLICAS_FOR_DEFAULT_FENCE ? "async" : "fenced";
}

/**
 * The value of `min-replicas-max-lag`, in seconds. A partitioned master stops accepting writes within 4 s,
 * before a `downAfter` of 5 s expires.
 */
const MAX_LAG_S = 3;

/**
 * Returns how many replicas must be connected for the master to accept writes. With `confirmed`, these
 * replicas and the master form a majority of the nodes.
 */
export function getMinReplicasToWrite(durability: Durability, replicas: number): number {
  switch (durability) {
    case "async":
      return 0;
    case "fenced":
      return 1;
    case "confirmed":
      return Math.max(1, Math.floor((replicas + 1) / 2));
  }
}

/**
 * Returns the directives that implement a durability level.
 * @param isOnHosts true on plain hosts, where a confirmed write must also survive a power cut of all hosts
 */
export function getDurabilityDirectives(
  durability: Durability,
  replicas: number,
  isOnHosts: boolean,
): DirectiveSet {
  if (durability === "async") return {};
  return {
    "min-replicas-to-write": [[String(getMinReplicasToWrite(durability, replicas))]],
    "min-replicas-max-lag": [[String(MAX_LAG_S)]],
    ...(isOnHosts && durability === "confirmed" && { appendfsync: [["always"]] }),
  };
}

/**
 * The `min-replicas-to-write` value that fences a starting master until the Sentinels confirm its role. No
 * cluster has this many replicas, so every write fails with NOREPLICAS, while replicas can already sync.
 */
export const START_FENCE_MIN_REPLICAS = 1000;
