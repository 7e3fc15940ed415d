import type { Snapshot, Address } from "../cluster/snapshot.ts";
import { isWritableMaster } from "../cluster/view.ts";
import type { NodeId, Topology } from "../topology/model.ts";
import { findMajorityMaster } from "../cluster/assemble.ts";

/**
 * The nodes that hold themselves for master, beside the one that the Sentinels have named.
 *
 * A node that was master when it froze still is one in its own eyes. One that was just promoted is in its own eyes
 * before a majority has heard of it. What tells the two apart is the epoch up to which each was right.
 */
export interface StaleMasterState {
  latestDecision: MasterDecision | null;
  /** The config epoch of the latest decision when the node was last master by rights, or was first seen to be one. */
  masterEpochs: ReadonlyMap<NodeId, number>;
}

/** The state before the first look: nobody was seen yet, so everybody may be frozen as master. */
export function createStaleMasterState(
  nodes: readonly NodeId[],
  recorded: MasterDecision | null,
): StaleMasterState {
  return {
    latestDecision: recorded,
    masterEpochs: new Map(recorded === null ? [] : nodes.map((node) => [node, recorded.epoch])),
  };
}

/** Takes note of a look. A node that does not answer stays what it was. */
export function applySnapshotToMasterState(
  state: StaleMasterState,
  { nodes, master, epoch }: Pick<Snapshot, "nodes" | "master" | "epoch">,
): StaleMasterState {
  const { latestDecision: latest } = state;
  const masterEpochs = new Map(state.masterEpochs);
  for (const status of nodes) {
    if (status.state === "unreachable") continue;
    if (status.node === latest?.master) {
      // It may take writes right after a look that shows it starting, and a look may be older than the decision. Or later: then it was
      // replaced while nobody looked, and follows.
      const predatesDecision = master?.node !== latest.master && (epoch ?? 0) <= latest.epoch;
      if (status.role === "replica" && !predatesDecision) masterEpochs.delete(status.node);
      else masterEpochs.set(status.node, latest.epoch);
    } else if (!isWritableMaster(status)) masterEpochs.delete(status.node);
    else if (!masterEpochs.has(status.node)) masterEpochs.set(status.node, latest?.epoch ?? Infinity);
  }
  return { ...state, masterEpochs };
}

/** Takes note of a decision. Sentinels that know less than is on record have lost their state: they are not followed. */
export function applyMasterDecision(state: StaleMasterState, decision: MasterDecision): StaleMasterState {
  if (!isNewerDecision(decision, state.latestDecision)) return state;
  return {
    latestDecision: decision,
    masterEpochs: new Map(state.masterEpochs).set(decision.master, decision.epoch),
  };
}

/** It follows the master that was decided on, as it was told. */
export function markMasterDemoted(state: StaleMasterState, node: NodeId): StaleMasterState {
  const masterEpochs = new Map(state.masterEpochs);
  masterEpochs.delete(node);
  return { ...state, masterEpochs };
}

/** Those that a later decision has replaced, and that have not been seen to give way. */
export function listReplacedMasters({ latestDecision: latest, masterEpochs }: StaleMasterState): NodeId[] {
  if (latest === null) return [];
  return [...masterEpochs].flatMap(([node, epoch]) =>
    node !== latest.master && epoch < latest.epoch ? [node] : [],
  );
}

/** Which node of ours a majority of the Sentinels names, and the config epoch of that decision. */
export interface MasterDecision {
  master: NodeId;
  epoch: number;
}

/** Every move of the master has an epoch of its own, higher than any before. */
function isNewerDecision(decision: MasterDecision, other: MasterDecision | null): boolean {
  return other === null || decision.epoch > other.epoch;
}

/** One Sentinel's opinion of the master. */
export interface SentinelMasterReply {
  master: Address | null;
  epoch: number | null;
}

/** Null without a majority, and while a Sentinel knows of a later decision than that: the others are about to hear of it. */
export function getMajorityDecision(
  topology: Topology,
  replies: readonly SentinelMasterReply[],
): MasterDecision | null {
  const reported = findMajorityMaster(topology, replies);
  if (reported?.node == null) return null;
  const agreeing = replies.filter(
    ({ master }) => master?.host === reported.host && master.port === reported.port,
  );
  const epoch = getHighestEpoch(agreeing);
  return epoch < 0 || epoch < getHighestEpoch(replies) ? null : { master: reported.node, epoch };
}

function getHighestEpoch(replies: readonly SentinelMasterReply[]): number {
  return Math.max(-1, ...replies.map(({ epoch }) => epoch ?? -1));
}
