import { listAllNodes, type NodeId, type Topology } from "../topology/model.ts";
import { listSwitchoverPreconditions } from "./can-switchover.ts";
import {
  checkFailoverCandidateExists,
  checkAddressesUnchanged,
  checkLinkedReplicaExists,
  checkMasterUpUnlessPaused,
  checkReportedMasterUp,
  checkNoForeignListeners,
  checkAllNodesPresent,
  checkNoFailoverInProgress,
  checkNoForeignCandidate,
  checkNoOtherOperation,
  checkNotPaused,
  checkSingleMaster,
  checkClusterIsManaged,
  checkQuorumAvailable,
  checkQuorumIgnoringStalePeers,
  checkSentinelsResponsive,
  checkBackupSourceExists,
  checkMasterWritable,
  checkNoPendingRestore,
  type Precondition,
} from "./conditions.ts";
import { createClusterView, formatList, type OperationRefusal, type ClusterView } from "./view.ts";
import type { Snapshot } from "./snapshot.ts";

export type OperationIntent =
  | { operation: "testFailover" }
  | { operation: "pause" }
  | { operation: "reset" }
  | { operation: "reinit"; node: NodeId }
  | { operation: "testReplication" }
  | { operation: "backup" }
  | { operation: "flushAll" }
  | { operation: "benchmark" }
  | { operation: "stopNode"; node: NodeId }
  /** `to` null: whoever is best. `lastMoveAt`: when the master was last moved, wall clock ms. */
  | { operation: "switchover"; to: NodeId | null; lastMoveAt: number | null };

/**
 * May this operation start on this cluster? Null when it may.
 *
 * Judges a snapshot only: an operation looks again before it acts, since the world may have moved.
 */
export function checkPreconditions(
  topology: Topology,
  snapshot: Snapshot,
  intent: OperationIntent,
): OperationRefusal | null {
  const view = createClusterView(topology, snapshot);
  return findFirstRefusal(view, [
    checkAddressesUnchanged,
    checkClusterIsManaged,
    ...getPreconditions(intent),
  ]);
}

function getPreconditions(intent: OperationIntent): Precondition[] {
  if (intent.operation === "switchover") return listSwitchoverPreconditions(intent);
  return "node" in intent
    ? NODE_PRECONDITIONS[intent.operation](intent.node)
    : OPERATION_PRECONDITIONS[intent.operation];
}

/** The needs of each operation; the first that is missing is told. */
const OPERATION_PRECONDITIONS: Record<
  Exclude<OperationIntent, { node: NodeId } | { to: NodeId | null }>["operation"],
  Precondition[]
> = {
  testFailover: [
    checkNoForeignListeners,
    checkNoOtherOperation,
    checkNotPaused,
    checkQuorumAvailable,
    checkReportedMasterUp,
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
    checkNoForeignCandidate,
    checkFailoverCandidateExists,
  ],
  testReplication: [checkReportedMasterUp, checkSingleMaster, checkMasterWritable, checkLinkedReplicaExists],
  // Taken from a replica where there is one; a cluster that is failing over still deserves its backup.
  backup: [checkNoOtherOperation, checkBackupSourceExists],
  flushAll: [
    checkNoOtherOperation,
    checkReportedMasterUp,
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
  ],
  benchmark: [
    checkNoOtherOperation,
    checkReportedMasterUp,
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
  ],
  pause: [
    checkNoOtherOperation,
    checkSentinelsResponsive,
    checkMasterUpUnlessPaused,
    checkNoFailoverInProgress,
  ],
  reset: [
    checkNoOtherOperation,
    checkNotPaused,
    checkQuorumIgnoringStalePeers,
    checkReportedMasterUp,
    checkSingleMaster,
    checkNoFailoverInProgress,
    checkAllNodesPresent,
  ],
};

const NODE_PRECONDITIONS: Record<
  Extract<OperationIntent, { node: NodeId }>["operation"],
  (node: NodeId) => Precondition[]
> = {
  stopNode: getStopPreconditions,
  reinit: getReinitPreconditions,
};

function findFirstRefusal(view: ClusterView, conditions: Precondition[]): OperationRefusal | null {
  for (const condition of conditions) {
    const refusal = condition(view);
    if (refusal !== null) return refusal;
  }
  return null;
}

/** Stopping what is stopped already is no harm; stopping what the cluster stands on is. */
function getStopPreconditions(id: NodeId): Precondition[] {
  return [
    checkNoOtherOperation,
    (view) => checkNodeExists(view, id),
    (view) => checkMasterReplaceable(view, id),
    (view) => checkQuorumSurvives(view, id),
  ];
}

function getReinitPreconditions(id: NodeId): Precondition[] {
  return [
    checkNoOtherOperation,
    (view) => checkNodeExists(view, id),
    (view) => checkIsReplica(view, id),
    checkNoPendingRestore,
    checkReportedMasterUp,
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
  ];
}

/** Neither by the Sentinels' word nor by its own may a node be master whose data is to be deleted. */
function checkIsReplica({ snapshot, topology }: ClusterView, id: NodeId): OperationRefusal | null {
  if (!topology.redis.nodes.some((node) => node.id === id)) {
    return { reason: `${id} is a Sentinel and holds no data`, next: `vedette restart ${id}` };
  }
  const next = "rebuild a replica; to rebuild this node, move the master away from it first";
  if (snapshot.master?.node === id) return { reason: `${id} is the master`, next };
  const status = snapshot.nodes.find((node) => node.node === id);
  return status?.role === "master" ? { reason: `${id} answers as a master`, next } : null;
}

function checkNodeExists({ topology }: ClusterView, id: NodeId): OperationRefusal | null {
  const names = listAllNodes(topology).map((node) => node.id);
  if (names.includes(id)) return null;
  return { reason: `there is no node called ${id}`, next: `the nodes are ${formatList(names)}` };
}

function checkMasterReplaceable(view: ClusterView, id: NodeId): OperationRefusal | null {
  if (view.master?.node !== id || view.master.state === "down") return null;
  const refusal = checkNotPaused(view) ?? checkQuorumAvailable(view) ?? checkFailoverCandidateExists(view);
  if (refusal === null) return null;
  return { reason: `${id} is the master and nobody could take over: ${refusal.reason}`, next: refusal.next };
}

function checkQuorumSurvives(
  { snapshot, reachableSentinels }: ClusterView,
  id: NodeId,
): OperationRefusal | null {
  if (!reachableSentinels.some((sentinel) => sentinel.node === id)) return null;
  const remaining = reachableSentinels.length - 1;
  if (remaining >= snapshot.quorum.needed) return null;
  return {
    reason: `without ${id} only ${remaining} of ${snapshot.sentinels.length} Sentinels would answer, and ${snapshot.quorum.needed} must agree on a failover`,
    next: "start the other Sentinels first: vedette up",
  };
}
