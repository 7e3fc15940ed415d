import { findRedisNodeIdAt, hasMaster } from "../../cluster/cluster-view.ts";
import { getRequiredFailoverVotes } from "../../cluster/failover/failover-readiness.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { getExpectations } from "../../cluster/expectations.ts";
import type { NodeId, Topology } from "../../config/topology.ts";

/**
 * A master that has exited, and whose replicas may have writes that its files lack: with `appendfsync everysec`, Redis replies up
 * to 2 s before it writes to the AOF. A restarted replica cannot be promoted, so after a stop it would resync from those files.
 */
export interface PendingFailover {
  master: NodeId;
  /** The running nodes that can replace it. */
  candidates: NodeId[];
  /** What prevents the failover, or null if it can happen. */
  blocker: "pause" | "quorum" | null;
  /** False if an operator has stopped the master. */
  hasCrashed: boolean;
}

/** Returns the failover that a stop would prevent, or null. It is pending until a majority of the Sentinels has recorded it. */
export function findPendingFailover(topology: Topology, snapshot: Snapshot): PendingFailover | null {
  const { nodes, sentinels, master: reported, pause } = snapshot;
  if (!getExpectations(snapshot).master || (reported === null && hasMaster(snapshot))) return null;
  const candidates = nodes.filter(
    ({ state, role, priority }) => state === "up" && (role === "master" || (priority ?? 0) > 0),
  );
  const id =
    reported === null ? findRedisNodeIdAt(topology, candidates[0]?.replicaOf ?? null) : reported.node;
  const master = nodes.find(({ node }) => node === id);
  if (master === undefined || candidates.length === 0) return null;
  // A server that still runs has all its writes, and saves them when it stops.
  const { state, pid, shouldRun } = master;
  if (state === "up" || state === "loading" || (state === "unreachable" && pid !== null)) return null;
  const hasQuorum = sentinels.filter(({ up }) => up).length >= getRequiredFailoverVotes(topology, sentinels);
  return {
    master: master.node,
    candidates: candidates.map(({ node }) => node),
    blocker: pause !== null ? "pause" : hasQuorum ? null : "quorum",
    hasCrashed: shouldRun,
  };
}
