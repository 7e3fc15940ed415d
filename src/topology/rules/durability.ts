import { getMinReplicasToWrite } from "../durability.ts";
import type { Topology } from "../model.ts";
import { findDirectiveKey, type RuleContext } from "./rule.ts";

/** Durability: nothing in the file takes back what it promises, and writes go on after a failover. */

export function checkMinReplicasForDurability(
  topology: Topology,
  { problems, oncePerKey }: RuleContext,
): void {
  const needed = getMinReplicasToWrite(topology.durability, topology.redis.nodes.length - 1);
  if (needed === 0 || problems.hasError("redis.replicas", "durability")) return;
  for (const node of topology.redis.nodes) {
    const { toWrite, maxLag } = node.minReplicas;
    const weakDirective =
      toWrite < needed ? "min-replicas-to-write" : maxLag === 0 ? "min-replicas-max-lag" : null;
    const key = weakDirective === null ? null : findDirectiveKey(node, weakDirective);
    if (key === null) continue;
    const reason =
      weakDirective === "min-replicas-max-lag"
        ? "0 switches min-replicas-to-write off"
        : `it needs ${needed}`;
    oncePerKey.error(key, `takes back what durability: ${topology.durability} promises: ${reason}`, {
      found: weakDirective === "min-replicas-max-lag" ? maxLag : toWrite,
      hint: "leave it out, or choose another durability",
    });
  }
}

/**
 * sentinelSelectSlave looks at priorities before it looks at offsets: a replica that is preferred, or the only one
 * that may be promoted, would take over without the writes that a majority has.
 */
export function checkConfirmedEqualPriorities(topology: Topology, { problems }: RuleContext): void {
  if (topology.durability !== "confirmed") return;
  const [first, ...others] = topology.redis.nodes;
  const different = others.find((node) => node.priority !== first.priority);
  if (different === undefined) return;
  const key = findDirectiveKey(different, "replica-priority") ?? findDirectiveKey(first, "replica-priority");
  problems.error(key ?? "durability", "durability: confirmed needs the same replica-priority on every node", {
    hint: "Sentinel looks at priorities before it looks at who has more data",
  });
}

export function checkDurabilityReplicaCount(topology: Topology, { problems }: RuleContext): void {
  if (topology.durability === "async" || topology.redis.nodes.length !== 2) return;
  problems.info("durability", "with one replica no write is accepted while any node is down", {
    hint: "two replicas survive the loss of one node",
  });
}
