import { getSentinelMajority, type NodeId, type Topology } from "../topology/model.ts";
import { describePause } from "./pause.ts";
import type { SentinelStatus, Snapshot } from "./snapshot.ts";
import { listPromotableForeignReplicas } from "./stale.ts";
import { hasMaster } from "./view.ts";

/** Votes that a failover takes: of a majority, and of as many as the Sentinels ask for now, whatever the topology says. */
export function getRequiredFailoverVotes(
  topology: Topology,
  sentinels: readonly Pick<SentinelStatus, "up" | "quorum">[],
): number {
  const effectiveQuorums = sentinels.flatMap(({ up, quorum }) => (up ? (quorum ?? []) : []));
  // The one that asks for the fewest begins it.
  return Math.max(
    getSentinelMajority(topology),
    effectiveQuorums.length === 0 ? topology.sentinel.quorum : Math.min(...effectiveQuorums),
  );
}

/**
 * Can the Sentinels still put another node in the place of this master, should it stay down?
 *
 * Only then may a master that has ended be held back for their decision. Where they cannot, everybody would wait for the
 * very node that is kept waiting; where they might promote a server that is none of ours, it is better back before they do.
 */
export function canReplaceMaster(topology: Topology, snapshot: Snapshot, id: NodeId): boolean {
  const hasOnlyManagedCandidates = snapshot.sentinels.every(
    (sentinel) => listPromotableForeignReplicas(topology, sentinel).length === 0,
  );
  return hasOnlyManagedCandidates && findFailoverBlocker(topology, snapshot, id) === null;
}

/**
 * Why nobody would take the place of this master; null when somebody would.
 *
 * A Sentinel finds down, and votes about, the master that stands in its own table. One that leads a failover keeps the old
 * master there until the promoted one has been seen up and the replicas follow it (sentinelFailoverDetectEnd): if the
 * promoted one dies before, that Sentinel waits for it without end, and has no vote about it.
 */
export function findFailoverBlocker(
  topology: Topology,
  { nodes, sentinels }: Pick<Snapshot, "nodes" | "sentinels">,
  id: NodeId,
): string | null {
  const needed = getRequiredFailoverVotes(topology, sentinels);
  const voters = sentinels.filter(({ up, tilt, watches }) => up && !tilt && watches === id);
  if (voters.length < needed)
    return `${voters.length} of ${sentinels.length} Sentinels can vote, and ${needed} must agree`;
  const hasCandidate = nodes.some(
    ({ node, state, role, priority }) =>
      node !== id && state === "up" && role === "replica" && (priority ?? 0) > 0,
  );
  return hasCandidate ? null : "no replica that is up may be promoted";
}

/** The fate of writes if this master were stopped now. */
export function describeMasterStopImpact(topology: Topology, snapshot: Snapshot, id: NodeId): string {
  const { pause, observedAt } = snapshot;
  const blocker =
    pause === null ? findFailoverBlocker(topology, snapshot, id) : describePause(pause, observedAt);
  return blocker === null
    ? `writes fail for about ${topology.sentinel.downAfterMs / 1000} s until the Sentinels have promoted a replica`
    : `writes fail until it is started again, for nobody is promoted (${blocker})`;
}

/**
 * Whether the Sentinels run, and too few of them can act to replace a master that is gone. One that is asked without a pause reads what
 * all its clients have sent before it looks at its nodes again (aeProcessEvents); when that takes 2 s it takes itself for one that was
 * frozen (TILT), and neither votes nor leads for as long as it goes on.
 *
 * @param forMs how long nobody has been master
 */
export function areSentinelsStalled(topology: Topology, snapshot: Snapshot, masterlessMs: number): boolean {
  const { nodes, sentinels } = snapshot;
  if (hasMaster(snapshot)) return false;
  // A node that does not answer may be a master that is merely slow: Sentinels wait, too.
  const hasUnresponsiveNode = nodes.some(({ state }) => state === "unreachable" || state === "loading");
  if (hasUnresponsiveNode && masterlessMs <= topology.sentinel.downAfterMs) return false;
  // A node that waits to be started safely waits for an answer of theirs.
  const hasCandidate = nodes.some(
    ({ state, role, priority }) =>
      state === "waiting" || (state === "up" && role === "replica" && priority !== 0),
  );
  const responsive = sentinels.filter(({ up, tilt }) => up && !tilt).length;
  const stalled = sentinels.filter(({ up, tilt, pid }) => (up ? tilt : pid !== null)).length;
  const needed = getRequiredFailoverVotes(topology, sentinels);
  return hasCandidate && responsive < needed && responsive + stalled >= needed;
}
