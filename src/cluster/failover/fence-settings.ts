// Names and values for CONFIG SET.
import { START_FENCE_MIN_REPLICAS } from "../../config/settings/durability.ts";
import type { RedisNode } from "../../config/topology.ts";

/** Makes a node reject writes as master. A `min-replicas-max-lag` of 0 would disable the fence. */
export const FENCE_SETTINGS: readonly string[] = [
  "min-replicas-to-write",
  String(START_FENCE_MIN_REPLICAS),
  "min-replicas-max-lag",
  "10",
];

/** Returns the configured settings, which lift the fence. */
export function getMinReplicasSettings({ minReplicas: { toWrite, maxLag } }: RedisNode): string[] {
  return ["min-replicas-to-write", String(toWrite), "min-replicas-max-lag", String(maxLag)];
}
