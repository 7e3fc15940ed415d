import type { NodeId } from "../../config/topology.ts";
import { findServingMaster, isConfirmedMaster, isStopped } from "./availability.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";
import { getExpectations } from "../expectations.ts";

// Decides the role labels of the data pods, on which the Kubernetes Services NAME-master and NAME-replicas select.

/** The role label of each data node that has a pod, or null if that pod has no label. */
export type RoleLabels = ReadonlyMap<NodeId, string | null>;

/**
 * Returns the labels that the pods should have. A label changes only on positive evidence, because a node that
 * Vedette cannot query may still serve its clients. At most one pod has the master label.
 */
export function computeRoleLabels(snapshot: Snapshot, current: RoleLabels): RoleLabels {
  const master = selectLabeledMaster(snapshot, current);
  const computeLabel = (node: NodeId, label: string | null) => {
    if (node === master) return "master";
    const status = snapshot.nodes.find((each) => each.node === node);
    if (status === undefined || isStopped(status)) return null;
    // Without a master, idle links time out. Such a pod is ready only while it has its source's data.
    if (status.role === "replica" && !getExpectations(snapshot).master) return "replica";
    if (status.role !== null) return status.role === "replica" && status.link === "up" ? "replica" : null;
    return label === "replica" && !isDownForSentinels(snapshot, status) ? "replica" : null;
  };
  return new Map([...current].map(([node, label]) => [node, computeLabel(node, label)]));
}

/** Returns the labels after the Sentinels have promoted `master`. The other replicas keep their labels. */
export function moveMasterLabel(master: NodeId, current: RoleLabels): RoleLabels {
  return new Map(
    [...current].map(([node, label]) => [
      node,
      node === master ? "master" : label === "master" ? null : label,
    ]),
  );
}

/** Returns the confirmed master, or else the node that has the master label and may still be the master. */
function selectLabeledMaster(snapshot: Snapshot, current: RoleLabels): NodeId | null {
  // A fenced master rejects writes by itself. Labeling it early lets the Service update while the fence is up.
  const unfenced = { ...snapshot, nodes: snapshot.nodes.map((node) => ({ ...node, fenced: false })) };
  const confirmed = snapshot.nodes.find(({ node }) => isConfirmedMaster(unfenced, node));
  if (confirmed !== undefined) return confirmed.node;
  const labeled = snapshot.nodes
    .filter((status) => current.get(status.node) === "master")
    .filter((status) => status.role !== "replica" && !isStopped(status))
    .map(({ node }) => node);
  return labeled.find((node) => labeled.length === 1 || node === findServingMaster(snapshot)) ?? null;
}

/** Returns true if a majority of all Sentinels reports a replica as down, for example on a lost Kubernetes node. */
function isDownForSentinels({ sentinels }: Snapshot, { host, port }: RedisStatus): boolean {
  const reporting = sentinels.filter(({ replicas }) =>
    replicas.some(
      (replica) => replica.host === host && replica.port === port && replica.flags.includes("s_down"),
    ),
  );
  return reporting.length > sentinels.length / 2;
}
