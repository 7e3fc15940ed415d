import type { Snapshot, Address } from "../../cluster/snapshot.ts";
import { isWritableMaster } from "../../cluster/cluster-view.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { findMajorityMaster } from "../../cluster/status/assemble-snapshot.ts";
import type { FailoverEntry } from "../../state/failover-entries.ts";

/**
 * Tracks the nodes that act as master in addition to the one that the Sentinels report.
 *
 * A master that froze still considers itself master, and so does a newly promoted node before a majority
 * knows about it. The epoch in which each was the legitimate master distinguishes the two.
 */
export interface StaleMasterState {
  latestDecision: SentinelMajorityMaster | null;
  /**
   * For each node, the latest decision's config epoch at the time that the node was last the legitimate
   * master, or was first observed as a master.
   */
  masterEpochs: ReadonlyMap<NodeId, number>;
}

/** Returns the state before the first observation, in which any node may be a frozen master. */
export function createStaleMasterState(
  nodes: readonly NodeId[],
  recorded: SentinelMajorityMaster | null,
): StaleMasterState {
  return {
    latestDecision: recorded,
    masterEpochs: new Map(recorded === null ? [] : nodes.map((node) => [node, recorded.epoch])),
  };
}

/** Updates the stale master state from a snapshot. Unreachable nodes keep their previous state. */
export function applySnapshotToMasterState(
  state: StaleMasterState,
  { nodes, master, epoch }: Pick<Snapshot, "nodes" | "master" | "epoch">,
): StaleMasterState {
  const { latestDecision: latest } = state;
  const masterEpochs = new Map(state.masterEpochs);
  for (const status of nodes) {
    if (status.state === "unreachable") continue;
    if (status.node === latest?.master) {
      // Keep tracking the decided master: it may accept writes right after a snapshot shows it starting, and
      // the snapshot may predate the decision. If a newer snapshot shows it as a replica, it was replaced
      // between observations.
      const predatesDecision = master?.node !== latest.master && (epoch ?? 0) <= latest.epoch;
      if (status.role === "replica" && !predatesDecision) masterEpochs.delete(status.node);
      else masterEpochs.set(status.node, latest.epoch);
    } else if (!isWritableMaster(status)) masterEpochs.delete(status.node);
    else if (!masterEpochs.has(status.node)) masterEpochs.set(status.node, latest?.epoch ?? Infinity);
  }
  return { ...state, masterEpochs };
}

/**
 * Updates the stale master state with a decision. Ignores a decision that is not newer than the recorded one;
 * an older one comes from Sentinels that lost their state.
 */
export function applySentinelMajorityMaster(
  state: StaleMasterState,
  decision: SentinelMajorityMaster,
): StaleMasterState {
  if (!isNewerDecision(decision, state.latestDecision)) return state;
  return {
    latestDecision: decision,
    masterEpochs: new Map(state.masterEpochs).set(decision.master, decision.epoch),
  };
}

/**
 * Marks the unreachable old masters of unchecked failovers as replaced. An earlier supervisor may have exited between a node's
 * write pause and its demotion.
 */
export function applyPendingFailovers(
  state: StaleMasterState,
  log: readonly FailoverEntry[],
  { nodes }: Pick<Snapshot, "nodes">,
): StaleMasterState {
  const masterEpochs = new Map(state.masterEpochs);
  for (const { node } of nodes.filter((each) => each.state === "unreachable")) {
    const entry = log.findLast(({ epoch, from, to }) => epoch !== null && (from === node || to === node));
    if (entry?.epoch != null && entry.state === "pending" && entry.from === node && masterEpochs.has(node))
      masterEpochs.set(node, entry.epoch - 1);
  }
  return { ...state, masterEpochs };
}

/** Records that a node has obeyed the demotion and now replicates from the decided master. */
export function markMasterDemoted(state: StaleMasterState, node: NodeId): StaleMasterState {
  const masterEpochs = new Map(state.masterEpochs);
  masterEpochs.delete(node);
  return { ...state, masterEpochs };
}

/** Lists the masters that a later decision has replaced and that are not yet known to have stepped down. */
export function listReplacedMasters({ latestDecision: latest, masterEpochs }: StaleMasterState): NodeId[] {
  if (latest === null) return [];
  return [...masterEpochs].flatMap(([node, epoch]) =>
    node !== latest.master && epoch < latest.epoch ? [node] : [],
  );
}

/**
 * The managed node that a majority of the Sentinels reports as master, and the config epoch of that decision.
 */
export interface SentinelMajorityMaster {
  master: NodeId;
  epoch: number;
}

/**
 * Returns true if `decision` is newer than the other one. Every master change has a higher epoch than all
 * earlier ones.
 */
function isNewerDecision(decision: SentinelMajorityMaster, other: SentinelMajorityMaster | null): boolean {
  return other === null || decision.epoch > other.epoch;
}

/** The master address and config epoch that one Sentinel reports. */
export interface SentinelMasterReply {
  master: Address | null;
  epoch: number | null;
}

/**
 * Returns the master that a majority of the Sentinels reports. Returns null without a majority, or if any
 * Sentinel has a newer epoch, which the others are about to adopt.
 */
export function getSentinelMajorityMaster(
  topology: Topology,
  replies: readonly SentinelMasterReply[],
): SentinelMajorityMaster | null {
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
