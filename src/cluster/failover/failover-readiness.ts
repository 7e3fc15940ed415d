import { getSentinelMajority, type NodeId, type Topology } from "../../config/topology.ts";
import { describeFailoverPause } from "./failover-pause.ts";
import type { SentinelStatus, Snapshot } from "../snapshot.ts";
import { listPromotableForeignReplicas } from "./sentinel-entries.ts";
import { hasMaster } from "../cluster-view.ts";

/**
 * Returns the number of Sentinels that a failover requires: the greater of the majority and the quorum. Uses
 * the quorum that the running Sentinels report, or the configured one if none does.
 */
export function getRequiredFailoverVotes(
  topology: Topology,
  sentinels: readonly Pick<SentinelStatus, "up" | "quorum">[],
): number {
  const effectiveQuorums = sentinels.flatMap(({ up, quorum }) => (up ? (quorum ?? []) : []));
  // The Sentinel with the lowest quorum starts the failover.
  return Math.max(
    getSentinelMajority(topology),
    effectiveQuorums.length === 0 ? topology.sentinel.quorum : Math.min(...effectiveQuorums),
  );
}

/**
 * Returns true if the Sentinels can promote a managed replica in case this master stays down.
 *
 * The restart of a failed master may be delayed only in that case. If the Sentinels cannot fail over, the
 * cluster would wait for the very node that is held back. If they might promote an unmanaged server, the
 * master should return before they do.
 */
export function canSentinelsReplaceMaster(topology: Topology, snapshot: Snapshot, id: NodeId): boolean {
  const hasOnlyManagedCandidates = snapshot.sentinels.every(
    (sentinel) => listPromotableForeignReplicas(topology, sentinel).length === 0,
  );
  return hasOnlyManagedCandidates && findFailoverBlocker(topology, snapshot, id) === null;
}

/**
 * Returns the reason why the Sentinels could not replace this master, or null if they could.
 *
 * A Sentinel monitors and votes on only the master in its own table. A failover leader keeps the old master
 * there until the promoted node has been seen up and the replicas replicate from it
 * (sentinelFailoverDetectEnd). If the promoted node fails before that, the leader waits indefinitely and
 * cannot vote on it.
 *
 * @param id the master, or null if it is not a managed node
 */
export function findFailoverBlocker(
  topology: Topology,
  { nodes, sentinels }: Pick<Snapshot, "nodes" | "sentinels">,
  id: NodeId | null,
): string | null {
  const needed = getRequiredFailoverVotes(topology, sentinels);
  const voters = sentinels.filter(({ up, tilt, monitoredNode }) => up && !tilt && monitoredNode === id);
  if (voters.length < needed)
    return `${voters.length} of ${sentinels.length} Sentinels can vote, but a failover requires ${needed}`;
  const hasCandidate = nodes.some(
    ({ node, state, role, priority }) =>
      node !== id && state === "up" && role === "replica" && (priority ?? 0) > 0,
  );
  return hasCandidate ? null : "no running replica is eligible for promotion";
}

/** Describes how long writes would fail if this master were stopped now. */
export function describeMasterStopImpact(topology: Topology, snapshot: Snapshot, id: NodeId): string {
  const { pause, observedAt } = snapshot;
  const blocker =
    pause === null ? findFailoverBlocker(topology, snapshot, id) : describeFailoverPause(pause, observedAt);
  return blocker === null
    ? `writes will fail for about ${topology.sentinel.downAfterMs / 1000} s until the Sentinels have promoted a replica`
    : `writes will fail until it is started again, because no replica can be promoted (${blocker})`;
}

/**
 * Returns true if there is no master and enough Sentinels are running, but too few are responsive to fail
 * over.
 *
 * A Sentinel reads all pending client input before it checks its nodes again (aeProcessEvents). When a flood
 * of requests makes that take 2 s, it enters TILT mode and neither votes nor leads a failover while the load
 * lasts.
 */
export function areSentinelsStalled(topology: Topology, snapshot: Snapshot): boolean {
  const { nodes, sentinels } = snapshot;
  if (hasMaster(snapshot)) return false;
  // A node that is waiting in safe start also depends on a reply from the Sentinels.
  const hasCandidate = nodes.some(
    ({ state, role, priority }) =>
      state === "waiting" || (state === "up" && role === "replica" && priority !== 0),
  );
  const responsive = sentinels.filter(({ up, tilt }) => up && !tilt).length;
  const stalled = sentinels.filter(({ up, tilt, pid }) => (up ? tilt : pid !== null)).length;
  const needed = getRequiredFailoverVotes(topology, sentinels);
  return hasCandidate && responsive < needed && responsive + stalled >= needed;
}
