import type { Snapshot } from "../../cluster/snapshot.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import {
  type RuntimeKind,
  listAllNodes,
  type NodeId,
  type RedisNode,
  type Topology,
} from "../../config/topology.ts";
import { createStopStep } from "../../engine/common-steps.ts";
import type { Step } from "../../engine/steps.ts";
import { planRdbInstallFiles } from "./data-files.ts";
import { findHighestEpoch } from "../lifecycle/initial-master.ts";
import { planDown } from "../lifecycle/plan-down.ts";

/**
 * Selects the node that receives the restored data: the requested node, the current master, the last known
 * master, or the first node, in that order of preference.
 */
export function selectRestoreTarget(
  topology: Topology,
  snapshot: Snapshot,
  records: ClusterOnDiskState,
  requested: NodeId | null,
): RedisNode {
  const findById = (id: NodeId | null | undefined) => topology.redis.nodes.find((each) => each.id === id);
  return (
    findById(requested) ??
    findById(snapshot.master?.node) ??
    findById(records.positions?.master) ??
    topology.redis.nodes[0]
  );
}

/**
 * Returns a config epoch above every recorded epoch, so that the restored configuration wins over a Sentinel
 * that returns with old state.
 */
export function computeRestoreEpoch(snapshot: Snapshot, records: ClusterOnDiskState): number {
  return Math.max(snapshot.epoch ?? 0, findHighestEpoch(records)) + 1;
}

/** Plans moving the data of every stopped node aside. */
export function planMoveDataAside(topology: Topology, stamp: number): Step[] {
  return topology.redis.nodes.map(({ id }) => ({ do: "set-aside", node: id, stamp }));
}

/**
 * Plans installing the data on one node and making it the master. The other nodes have no data, so they do a
 * full resync from it.
 */
export function planInstallRestoredData(
  topology: Topology,
  node: RedisNode,
  { version, rdb }: { version: string | null; rdb: string },
  epoch: number,
): Step[] {
  return [
    { do: "install-data", node: node.id, files: planRdbInstallFiles(node, version, rdb) },
    ...planSetInitialMaster(topology, node, epoch),
  ];
}

/**
 * Plans copying the old data back. The master comes first, so that the other nodes keep the restored data if
 * that fails.
 * @param intactNodes the nodes whose set-aside data is complete; the others start empty
 */
export function planRestoreRollback(
  topology: Topology,
  stamp: number,
  { master, epoch, intactNodes }: { master: RedisNode; epoch: number; intactNodes: readonly NodeId[] },
): Step[] {
  const others = topology.redis.nodes.filter(({ id }) => id !== master.id);
  return [
    ...[master, ...others].map(({ id: node }): Step =>
      intactNodes.includes(node) ? { do: "restore-aside", node, stamp } : { do: "delete-data", node },
    ),
    ...planSetInitialMaster(topology, master, epoch),
  ];
}

/** A unit that was stopped through systemd would start its node at the next boot, in the middle of the restore. */
const NEEDS_STOP_STEP_WHEN_STOPPED: Record<RuntimeKind, boolean> = {
  local: false,
  docker: false,
  kubernetes: false,
  hosts: true,
};

/**
 * Plans stopping the nodes and Sentinels. Auxiliary services keep running, so that monitoring covers the
 * downtime.
 * @param droppedNodes nodes that have been removed from the topology
 */
export function planStopNodes(topology: Topology, snapshot: Snapshot, droppedNodes: NodeId[]): Step[] {
  const steps = planDown(topology, { ...snapshot, auxServices: [] }, droppedNodes, false);
  if (!NEEDS_STOP_STEP_WHEN_STOPPED[topology.runtime]) return steps;
  const hasStopStep = (id: NodeId) => steps.some((step) => step.do === "stop" && step.node === id);
  const remaining = listAllNodes(topology).filter(({ id }) => !hasStopStep(id));
  return [...steps, ...remaining.map(({ id }) => createStopStep(id))];
}

/**
 * Plans setting the initial master and epoch on every node and Sentinel. Their recorded roles and epochs
 * belong to the replaced data.
 */
function planSetInitialMaster(
  { redis, sentinel }: Topology,
  { host, port }: RedisNode,
  epoch: number,
): Step[] {
  const initialMaster = { master: { host, port }, epoch };
  return [...redis.nodes, ...sentinel.nodes].map(({ id }): Step => ({
    do: "set-initial-master",
    node: id,
    initialMaster,
  }));
}
