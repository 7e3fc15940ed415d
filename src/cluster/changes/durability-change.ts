import { DURABILITY_LEVELS, type Durability } from "../../config/settings/durability.ts";
import type { Topology } from "../../config/topology.ts";

/**
 * Returns the level that a configuration provides. `profile: store` and `min-replicas-to-write` fence the master without
 * setting `durability`. chart/templates/_upgrade.tpl has the same rule.
 */
export function getEffectiveDurability({ durability, redis }: Topology): Durability {
  // Redis ignores the fence if either setting is 0.
  const isFenced = redis.nodes.every(({ minReplicas }) => minReplicas.toWrite > 0 && minReplicas.maxLag > 0);
  return durability === "async" && isFenced ? "fenced" : durability;
}

/**
 * Describes what a lower level costs, as a clause. Returns null if the configuration keeps or raises the level.
 * @param applied the effective level of the running configuration, or null for a new cluster
 */
export function describeDurabilityLoss(applied: Durability | null, desired: Topology): string | null {
  const next = getEffectiveDurability(desired);
  if (applied === null || DURABILITY_LEVELS.indexOf(next) >= DURABILITY_LEVELS.indexOf(applied)) return null;
  const effect =
    next === "async"
      ? "a master without replicas would accept writes, which a failover can lose"
      : "a failover could lose writes that WAIT has confirmed";
  return `the durability would drop from ${applied} to ${next}, so ${effect}`;
}
