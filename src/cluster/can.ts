import { allNodes, type NodeId, type Topology } from "../topology/model.ts";
import { switchover } from "./can-switchover.ts";
import {
  candidate,
  inPlace,
  linkedReplica,
  masterUpUnlessPaused,
  namedMasterUp,
  nobodyElse,
  nobodyMissing,
  noFailover,
  noStrangerFirst,
  noOtherOperation,
  notPaused,
  oneMaster,
  ours,
  quorum,
  quorumButForTheGone,
  sentinelsListen,
  source,
  writable,
  noRestore,
  type Condition,
} from "./conditions.ts";
import { viewOf, listed, type Refusal, type View } from "./view.ts";
import type { Snapshot } from "./snapshot.ts";

export type Intent =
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
export function can(topology: Topology, snapshot: Snapshot, intent: Intent): Refusal | null {
  const view = viewOf(topology, snapshot);
  return firstOf(view, [inPlace, ours, ...conditionsOf(intent)]);
}

function conditionsOf(intent: Intent): Condition[] {
  if (intent.operation === "switchover") return switchover(intent);
  return "node" in intent ? ABOUT_NODE[intent.operation](intent.node) : CONDITIONS[intent.operation];
}

/** The needs of each operation; the first that is missing is told. */
const CONDITIONS: Record<
  Exclude<Intent, { node: NodeId } | { to: NodeId | null }>["operation"],
  Condition[]
> = {
  testFailover: [
    nobodyElse,
    noOtherOperation,
    notPaused,
    quorum,
    namedMasterUp,
    oneMaster,
    writable,
    noFailover,
    noStrangerFirst,
    candidate,
  ],
  testReplication: [namedMasterUp, oneMaster, writable, linkedReplica],
  // Taken from a replica where there is one; a cluster that is failing over still deserves its backup.
  backup: [noOtherOperation, source],
  flushAll: [noOtherOperation, namedMasterUp, oneMaster, writable, noFailover],
  benchmark: [noOtherOperation, namedMasterUp, oneMaster, writable, noFailover],
  pause: [noOtherOperation, sentinelsListen, masterUpUnlessPaused, noFailover],
  reset: [
    noOtherOperation,
    notPaused,
    quorumButForTheGone,
    namedMasterUp,
    oneMaster,
    noFailover,
    nobodyMissing,
  ],
};

const ABOUT_NODE: Record<Extract<Intent, { node: NodeId }>["operation"], (node: NodeId) => Condition[]> = {
  stopNode,
  reinit,
};

function firstOf(view: View, conditions: Condition[]): Refusal | null {
  for (const condition of conditions) {
    const refusal = condition(view);
    if (refusal !== null) return refusal;
  }
  return null;
}

/** Stopping what is stopped already is no harm; stopping what the cluster stands on is. */
function stopNode(id: NodeId): Condition[] {
  return [
    noOtherOperation,
    (view) => known(view, id),
    (view) => lastMaster(view, id),
    (view) => lastVote(view, id),
  ];
}

function reinit(id: NodeId): Condition[] {
  return [
    noOtherOperation,
    (view) => known(view, id),
    (view) => aReplica(view, id),
    noRestore,
    namedMasterUp,
    oneMaster,
    writable,
    noFailover,
  ];
}

/** Neither by the Sentinels' word nor by its own may a node be master whose data is to be deleted. */
function aReplica({ snapshot, topology }: View, id: NodeId): Refusal | null {
  if (!topology.redis.nodes.some((node) => node.id === id)) {
    return { reason: `${id} is a Sentinel and holds no data`, next: `vedette restart ${id}` };
  }
  const next = "rebuild a replica; to rebuild this node, move the master away from it first";
  if (snapshot.master?.node === id) return { reason: `${id} is the master`, next };
  const seen = snapshot.nodes.find((node) => node.node === id);
  return seen?.role === "master" ? { reason: `${id} answers as a master`, next } : null;
}

function known({ topology }: View, id: NodeId): Refusal | null {
  const names = allNodes(topology).map((node) => node.id);
  if (names.includes(id)) return null;
  return { reason: `there is no node called ${id}`, next: `the nodes are ${listed(names)}` };
}

function lastMaster(view: View, id: NodeId): Refusal | null {
  if (view.master?.node !== id || view.master.state === "down") return null;
  const refusal = notPaused(view) ?? quorum(view) ?? candidate(view);
  if (refusal === null) return null;
  return { reason: `${id} is the master and nobody could take over: ${refusal.reason}`, next: refusal.next };
}

function lastVote({ snapshot, reachable }: View, id: NodeId): Refusal | null {
  if (!reachable.some((sentinel) => sentinel.node === id)) return null;
  const left = reachable.length - 1;
  if (left >= snapshot.quorum.needed) return null;
  return {
    reason: `without ${id} only ${left} of ${snapshot.sentinels.length} Sentinels would answer, and ${snapshot.quorum.needed} must agree on a failover`,
    next: "start the other Sentinels first: vedette up",
  };
}
