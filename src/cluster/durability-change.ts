import {
  DURABILITY_LEVELS,
  MIN_REPLICAS_FOR_DEFAULT_FENCE,
  type Durability,
} from "../config/settings/durability.ts";
import type { Topology } from "../config/topology.ts";

/**
 * Returns the level that a configuration provides. `profile: store` and `min-replicas-to-write` fence the master without
 * setting `durability`. chart/templates/_upgrade.tpl has the same rule.
 */
export function getEffectiveDurability({ durability, redis }: Topology): Durability {
  // Redis ignores the fence if either setting is 0.
  const isFenced = redis.nodes.every(({ minReplicas }) => minReplicas.toWrite > 0 && minReplicas.maxLag > 0);
  return durability === "async" && isFenced ? "fenced" : durability;
}

/** The effective level of a running configuration, and its number of replicas. */
export interface AppliedDurability {
  level: Durability;
  replicas: number;
}

export function toAppliedDurability(topology: Topology): AppliedDurability {
  return { level: getEffectiveDurability(topology), replicas: topology.redis.nodes.length - 1 };
}

/**
 * Describes what a lower level costs, as a clause. Returns null if the configuration keeps or raises the level, or if it
 * only removes the replicas that the default fence needs.
 * @param running null for a new cluster
 */
export function describeDurabilityLoss(running: AppliedDurability | null, desired: Topology): string | null {
  if (running === null) return null;
  const [applied, { level: next, replicas }] = [running.level, toAppliedDurability(desired)];
  if (DURABILITY_LEVELS.indexOf(next) >= DURABILITY_LEVELS.indexOf(applied)) return null;
  const isScaledDown =
    running.replicas >= MIN_REPLICAS_FOR_DEFAULT_FENCE && replicas < MIN_REPLICAS_FOR_DEFAULT_FENCE;
  if (applied === "fenced" && desired.usesDefault.durability && isScaledDown) return null;
  const effect =
    next === "async"
      ? "a master without replicas would accept writes, which a failover can lose"
      : "a failover could lose writes that WAIT has confirmed";
  return `the durability would drop from ${applied} to ${next}, so ${effect}`;
}
