import { advise, vedette } from "../../base/remedy.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { listSwitchoverPreconditions } from "./switchover-preconditions.ts";
import {
  checkFailoverCandidateExists,
  checkAddressesUnchanged,
  checkConnectedReplicaExists,
  checkMasterUpForReset,
  checkMasterUpUnlessPaused,
  checkReportedMasterUp,
  checkNoForeignListeners,
  checkAllNodesPresent,
  checkNoChainedReplica,
  checkNoFailoverInProgress,
  checkNoPromotableForeignReplica,
  checkNoOtherOperation,
  checkFailoverNotPaused,
  checkSingleMaster,
  checkClusterIsManaged,
  checkQuorumAvailable,
  checkQuorumIgnoringStalePeers,
  checkSentinelsResponsive,
  checkBackupSourceExists,
  checkMasterWritable,
  checkNoPendingRestore,
  type Precondition,
} from "./preconditions.ts";
import {
  createSnapshotWithTopology,
  formatList,
  type OperationRefusal,
  type SnapshotWithTopology,
} from "../cluster-view.ts";
import type { Address, Snapshot } from "../snapshot.ts";
import { checkAdoptedMasterUp, isExternalMaster } from "../status/external-master.ts";

export type OperationToCheck =
  | { operation: "testFailover" }
  | { operation: "pause" }
  | { operation: "reset" }
  | { operation: "reinit"; node: NodeId }
  | { operation: "testReplication" }
  | { operation: "backup" }
  | { operation: "isolatedBackup" }
  | { operation: "flushAll" }
  | { operation: "benchmark" }
  | { operation: "restoreKeys" }
  | { operation: "stopNode"; node: NodeId }
  /**
   * A switchover. `to` is null to select the best replica. `lastMoveAt` is the time of the last master
   * change, in ms since the Unix epoch.
   */
  | { operation: "switchover"; to: NodeId | null; lastMoveAt: number | null };

/**
 * Checks whether an operation may start. Returns the first failed precondition, or null if all of them hold.
 *
 * Only evaluates the given snapshot. An operation observes the cluster again before it acts, because the
 * state may have changed.
 */
export function checkPreconditions(
  topology: Topology,
  snapshot: Snapshot,
  intent: OperationToCheck,
): OperationRefusal | null {
  const view = createSnapshotWithTopology(topology, snapshot);
  return findFirstRefusal(view, [
    checkAddressesUnchanged,
    checkClusterIsManaged,
    ...getPreconditions(intent),
  ]);
}

function getPreconditions(intent: OperationToCheck): Precondition[] {
  if (intent.operation === "switchover") return listSwitchoverPreconditions(intent);
  return "node" in intent
    ? NODE_PRECONDITIONS[intent.operation](intent.node)
    : OPERATION_PRECONDITIONS[intent.operation];
}

/** The preconditions of an operation that writes to the master. */
const WRITE_PRECONDITIONS = [
  checkNoOtherOperation,
  checkReportedMasterUp,
  checkSingleMaster,
  checkMasterWritable,
  checkNoFailoverInProgress,
];

/** The preconditions of each operation, in order. The first one that fails is reported. */
const OPERATION_PRECONDITIONS: Record<
  Exclude<OperationToCheck, { node: NodeId } | { to: NodeId | null }>["operation"],
  Precondition[]
> = {
  testFailover: [
    checkNoForeignListeners,
    checkNoOtherOperation,
    checkFailoverNotPaused,
    checkQuorumAvailable,
    checkReportedMasterUp,
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
    checkNoPromotableForeignReplica,
    checkFailoverCandidateExists,
  ],
  testReplication: [
    checkReportedMasterUp,
    checkSingleMaster,
    checkMasterWritable,
    checkConnectedReplicaExists,
  ],
  // A backup uses a replica if there is one, so it is also allowed during a failover.
  backup: [checkNoOtherOperation, checkBackupSourceExists],
  isolatedBackup: [checkNoOtherOperation],
  flushAll: WRITE_PRECONDITIONS,
  benchmark: WRITE_PRECONDITIONS,
  restoreKeys: WRITE_PRECONDITIONS,
  pause: [
    checkNoOtherOperation,
    checkSentinelsResponsive,
    checkMasterUpUnlessPaused,
    checkNoFailoverInProgress,
  ],
  reset: [
    checkNoOtherOperation,
    checkFailoverNotPaused,
    checkQuorumIgnoringStalePeers,
    checkMasterUpForReset,
    checkSingleMaster,
    checkNoFailoverInProgress,
    checkAllNodesPresent,
    checkNoChainedReplica,
  ],
};

const NODE_PRECONDITIONS: Record<
  Extract<OperationToCheck, { node: NodeId }>["operation"],
  (node: NodeId) => Precondition[]
> = {
  stopNode: getStopPreconditions,
  reinit: getReinitPreconditions,
};

function findFirstRefusal(view: SnapshotWithTopology, conditions: Precondition[]): OperationRefusal | null {
  for (const condition of conditions) {
    const refusal = condition(view);
    if (refusal !== null) return refusal;
  }
  return null;
}

/**
 * Returns the preconditions for stopping a node. Stopping an already stopped node is allowed; stopping a
 * master that cannot be replaced, or a Sentinel needed for the quorum, is not.
 */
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
    (view) =>
      isConnectedToAdoptedMaster(view, id) ? checkAdoptedMasterUp(view) : checkReportedMasterUp(view),
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
  ];
}

/** A snapshot has no status of an adopted master, but the node's replication link shows that it runs. */
function isConnectedToAdoptedMaster({ snapshot }: SnapshotWithTopology, id: NodeId): boolean {
  const { link, replicaOf = null } = snapshot.nodes.find(({ node }) => node === id) ?? {};
  const isAdopted = (address: Address | null) => address !== null && isExternalMaster(snapshot, address);
  return link === "up" && isAdopted(replicaOf) && isAdopted(snapshot.master);
}

/**
 * Refuses to delete a node's data if the node is a Sentinel, or if either the Sentinels or the node itself
 * report it as the master.
 */
function checkIsReplica({ snapshot, topology }: SnapshotWithTopology, id: NodeId): OperationRefusal | null {
  if (!topology.redis.nodes.some((node) => node.id === id)) {
    return {
      reason: `${id} is a Sentinel and holds no data`,
      next: advise`run ${vedette`restart ${id}`} instead`,
    };
  }
  const next = advise`only replicas can be rebuilt; first move the master role to another node with ${vedette`switchover`}`;
  if (snapshot.master?.node === id) return { reason: `${id} is the master`, next };
  const status = snapshot.nodes.find((node) => node.node === id);
  return status?.role === "master" ? { reason: `${id} reports the master role`, next } : null;
}

function checkNodeExists({ topology }: SnapshotWithTopology, id: NodeId): OperationRefusal | null {
  const names = listAllNodes(topology).map((node) => node.id);
  if (names.includes(id)) return null;
  return { reason: `there is no node named ${id}`, next: `use one of these nodes: ${formatList(names)}` };
}

function checkMasterReplaceable(view: SnapshotWithTopology, id: NodeId): OperationRefusal | null {
  if (view.master?.node !== id || view.master.state === "down") return null;
  const refusal =
    checkFailoverNotPaused(view) ?? checkQuorumAvailable(view) ?? checkFailoverCandidateExists(view);
  if (refusal === null) return null;
  return { reason: `${id} is the master and no failover is possible: ${refusal.reason}`, next: refusal.next };
}

function checkQuorumSurvives(
  { snapshot, reachableSentinels }: SnapshotWithTopology,
  id: NodeId,
): OperationRefusal | null {
  if (!reachableSentinels.some((sentinel) => sentinel.node === id)) return null;
  const remaining = reachableSentinels.length - 1;
  if (remaining >= snapshot.quorum.needed) return null;
  return {
    reason: `without ${id}, only ${remaining} of ${snapshot.sentinels.length} Sentinels would be reachable, but a failover requires ${snapshot.quorum.needed}`,
    next: advise`run ${vedette`up`} to start the other Sentinels first`,
  };
}
