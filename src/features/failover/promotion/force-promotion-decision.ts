import { findRedisNodeIdAt } from "../../../cluster/cluster-view.ts";
import type { SentinelStatus } from "../../../cluster/snapshot.ts";
import type { NodeId, Topology } from "../../../config/topology.ts";

/** The `replica-priority` that makes a node the first choice: Sentinel prefers the lowest priority above 0. */
export const PREFERRED_PRIORITY = 1;

/**
 * Selects a Sentinel whose failover would promote a node: it reaches the node, and has seen its preferred priority. Any
 * other one would refuse or promote another replica. A Sentinel learns the replicas only from the master, so one that
 * was rebuilt after the master's loss knows none.
 *
 * @returns null if there is none yet
 */
export function selectPromotingSentinel(
  topology: Topology,
  sentinels: readonly SentinelStatus[],
  node: NodeId,
): NodeId | null {
  const isPreferred = (replica: SentinelStatus["replicas"][number]) =>
    findRedisNodeIdAt(topology, replica) === node &&
    replica.priority === PREFERRED_PRIORITY &&
    !replica.flags.some((flag) => flag === "s_down" || flag === "disconnected");
  const [best] = sentinels
    .filter(({ up, replicas }) => up && replicas.some(isPreferred))
    .toSorted((a, b) => Number(a.tilt) - Number(b.tilt) || (b.epoch ?? 0) - (a.epoch ?? 0));
  return best?.node ?? null;
}
