import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { listReplicaDowntimeRisks } from "./plan-reinit.ts";

export interface RestartPlan {
  /** `one-by-one`: clients go on. `all-at-once`: everything is stopped, then started. `start`: nothing runs now. */
  way: "one-by-one" | "all-at-once" | "start";
  /** In which order nodes are restarted. */
  order: NodeId[];
  /** The master, where another node takes over before its turn; else null. */
  handsOver: NodeId | null;
  /** A single node is the master, and nobody takes over from it first. */
  asMaster?: true;
  /** The costs to the cluster meanwhile, a clause each. */
  costs: string[];
}

/** Each of these nodes in its turn, on a cluster that is whole. */
export function planRollingRestart(
  topology: Topology,
  snapshot: Snapshot,
  nodeIds: readonly NodeId[],
): RestartPlan {
  const order = computeRestartOrder(snapshot).filter((id) => nodeIds.includes(id));
  const master = snapshot.master?.node ?? null;
  const costs = new Set(order.flatMap((id) => listReplicaDowntimeRisks(topology, snapshot, id)));
  return {
    way: "one-by-one",
    order,
    handsOver: master !== null && nodeIds.includes(master) ? master : null,
    costs: [...costs],
  };
}

/**
 * Sentinels come first, since restarting data nodes needs them well; then replicas, the one that is furthest behind first, so that
 * the best may take over for as long as possible; the master last.
 */
export function computeRestartOrder({ sentinels, nodes, master }: Snapshot): NodeId[] {
  const replicas = nodes.filter(({ node }) => node !== master?.node);
  const behindFirst = replicas.toSorted((a, b) => (a.offset ?? 0) - (b.offset ?? 0));
  const masterNodes = nodes.filter(({ node }) => node === master?.node);
  return [...sentinels, ...behindFirst, ...masterNodes].map(({ node }) => node);
}
