import { findStrandedReplicas } from "../../cluster/versions/server-build.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { listReplicaDowntimeRisks } from "./plan-reinit.ts";

export interface RestartPlan {
  /**
   * `rolling` keeps serving clients. `all-at-once` stops everything and then starts it. `start` applies when nothing
   * is running.
   */
  strategy: "rolling" | "all-at-once" | "start";
  /** The nodes to restart. */
  order: NodeId[];
  /** The master, if it is switched over before its restart. */
  switchoverFrom: NodeId | null;
  /** Set if the single node to restart is the master and it restarts without a switchover. */
  asMaster?: true;
  /** The risks to the cluster, as text. */
  costs: string[];
  /**
   * The [problems with the write rate](docs/guides/maintenance.md#restarts-under-a-high-write-rate).
   *
   * The result of `checkReplicasCanResync`, if it applies.
   */
  warnings?: string[];
}

/** Plans a rolling restart of the given nodes on a healthy cluster. */
export function planRollingRestart(
  topology: Topology,
  snapshot: Snapshot,
  nodeIds: readonly NodeId[],
): RestartPlan {
  const order = computeRestartOrder(snapshot).filter((id) => nodeIds.includes(id));
  const master = snapshot.master?.node ?? null;
  const costs = new Set(order.flatMap((id) => listReplicaDowntimeRisks(topology, snapshot, id)));
  return {
    strategy: "rolling",
    order,
    switchoverFrom: master !== null && nodeIds.includes(master) ? master : null,
    costs: [...costs],
  };
}

/**
 * Returns the restart order: the Sentinels, then the replicas, then the master.
 *
 * Restarting data nodes requires healthy Sentinels. Replicas are ordered by descending lag, so that the best
 * failover candidate stays available the longest. Stranded replicas come before all others, because the cluster is not
 * healthy until they have restarted.
 */
export function computeRestartOrder(snapshot: Snapshot): NodeId[] {
  const { sentinels, nodes, master } = snapshot;
  const replicas = nodes.filter(({ node }) => node !== master?.node);
  const behindFirst = replicas.toSorted((a, b) => (a.offset ?? 0) - (b.offset ?? 0));
  const masterNodes = nodes.filter(({ node }) => node === master?.node);
  const order = [...sentinels, ...behindFirst, ...masterNodes].map(({ node }) => node);
  return [...new Set([...findStrandedReplicas(snapshot), ...order])];
}
