import type { DirectiveSet } from "./profiles.ts";

/**
 * The durability levels: which failures an acknowledged write survives.
 *
 * - `async` adds nothing: the master answers before any replica has the write.
 * - `fenced` bounds what a master that was cut off can take and lose: it refuses writes once it has heard of no
 *   replica for `min-replicas-max-lag` and up to a second more, since it looks once a second.
 * - `confirmed` is for clients that ask with WAIT: a majority of the nodes has what they call written, and a master
 *   without that many replicas refuses writes.
 */
export const DURABILITY_LEVELS = ["async", "fenced", "confirmed"] as const;
export type Durability = (typeof DURABILITY_LEVELS)[number];

/** Seconds. With it a master that was cut off stops 4 s later at the latest, before a downAfter of 5 s is over. */
const MAX_LAG_S = 3;

/** Replicas that must be connected for a write: with `confirmed`, those that make a majority of the nodes with it. */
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

export function getDurabilityDirectives(durability: Durability, replicas: number): DirectiveSet {
  if (durability === "async") return {};
  return {
    "min-replicas-to-write": [[String(getMinReplicasToWrite(durability, replicas))]],
    "min-replicas-max-lag": [[String(MAX_LAG_S)]],
  };
}

/**
 * `min-replicas-to-write` of a master whose start the Sentinels have not confirmed yet: more replicas than any
 * cluster has, so every write is refused with NOREPLICAS while replicas may already sync.
 */
export const START_FENCE_MIN_REPLICAS = 1000;
