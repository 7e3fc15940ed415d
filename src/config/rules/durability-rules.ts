import { getMinReplicasToWrite } from "../settings/durability.ts";
import type { Topology } from "../topology.ts";
import { findConfigKeyForDirective, type ValidationRuleContext } from "./validation-rule.ts";

/**
 * Reports an error if a `min-replicas-*` directive in the file weakens the guarantee of the durability level.
 */

export function checkMinReplicasForDurability(
  topology: Topology,
  { problems, oncePerKey }: ValidationRuleContext,
): void {
  const needed = getMinReplicasToWrite(topology.durability, topology.redis.nodes.length - 1);
  if (needed === 0 || problems.hasError("redis.replicas", "durability")) return;
  for (const node of topology.redis.nodes) {
    const { toWrite, maxLag } = node.minReplicas;
    const weakDirective =
      toWrite < needed ? "min-replicas-to-write" : maxLag === 0 ? "min-replicas-max-lag" : null;
    const key = weakDirective === null ? null : findConfigKeyForDirective(node, weakDirective);
    if (key === null) continue;
    const reason =
      weakDirective === "min-replicas-max-lag"
        ? "0 disables min-replicas-to-write"
        : `the value must be at least ${needed}`;
    oncePerKey.error(key, `breaks the guarantee of durability: ${topology.durability} (${reason})`, {
      found: weakDirective === "min-replicas-max-lag" ? maxLag : toWrite,
      hint: "remove it, or choose another durability level",
    });
  }
}

/**
 * Reports an error if `durability: confirmed` is combined with unequal replica priorities.
 *
 * `sentinelSelectSlave` compares priorities before replication offsets, so a preferred replica, or the only
 * promotable one, could be promoted without writes that a majority has.
 */
export function checkPrioritiesForDurability(topology: Topology, { problems }: ValidationRuleContext): void {
  if (topology.durability !== "confirmed") return;
  const [first, ...others] = topology.redis.nodes;
  const different = others.find((node) => node.priority !== first.priority);
  if (different === undefined) return;
  const key =
    findConfigKeyForDirective(different, "replica-priority") ??
    findConfigKeyForDirective(first, "replica-priority");
  problems.error(
    key ?? "durability",
    "durability: confirmed requires the same replica-priority on every node",
    {
      hint: "Sentinel compares priorities before replication offsets, so it could promote a replica that lacks confirmed writes",
    },
  );
}

/**
 * Gives advice if `fenced` or `confirmed` durability is used with one replica, because writes then fail while
 * either node is down.
 */
export function checkDurabilityReplicaCount(topology: Topology, { problems }: ValidationRuleContext): void {
  if (topology.durability === "async" || topology.redis.nodes.length !== 2) return;
  problems.info("durability", "with only one replica, writes are rejected while either node is down", {
    hint: "use two replicas to tolerate the loss of one node",
  });
}
