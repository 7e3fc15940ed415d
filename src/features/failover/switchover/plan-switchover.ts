import { selectSwitchoverTarget } from "../../../cluster/failover/failover-candidates.ts";
import type { Address, Snapshot } from "../../../cluster/snapshot.ts";
import {
  getReportedMasterIdOrAddress,
  createSnapshotWithTopology,
  listUnavailableNodes,
} from "../../../cluster/cluster-view.ts";
import { canResyncFrom } from "../../../cluster/versions/server-build.ts";
import { findNodeByAddress, type NodeId, type Topology } from "../../../config/topology.ts";
import type { Step } from "../../../engine/steps.ts";
import { SETTLE_TIMEOUT_MS } from "../../../engine/common-steps.ts";

/** The steps of a planned switchover, and the roles before and after it. */
export interface SwitchoverPlan {
  /** The current master: a node ID, or `HOST:PORT` for an external master. */
  from: string;
  to: NodeId;
  epoch: number | null;
  /** The timeout for `CLIENT PAUSE`, after which Redis resumes writes by itself. */
  pauseMs: number;
  replicas: { before: NodeId[]; after: NodeId[] };
  steps: Step[];
}

/** Upper limit on the write pause, regardless of the Sentinels' `down-after` setting. */
const MAX_WRITE_PAUSE_MS = 5_000;

/**
 * Plans a switchover on a cluster that meets the preconditions (`checkPreconditions`). Returns null if there
 * is no master or no candidate.
 *
 * The write pause is limited to half of `down-after`. Sentinel's hello `PUBLISH` is a write and shares a
 * connection with its `PING`, so a longer pause makes the master appear down. In measurements, that caused an
 * automatic failover in 3 of 3 runs.
 *
 * @param restartsOldMaster true if the caller restarts the old master next
 */
export function planSwitchover(
  topology: Topology,
  snapshot: Snapshot,
  requested: NodeId | null,
  restartsOldMaster = false,
): SwitchoverPlan | null {
  const from = getReportedMasterIdOrAddress(snapshot);
  const to = requested ?? selectSwitchoverTarget(createSnapshotWithTopology(topology, snapshot));
  if (from === null || to === null) return null;
  const pauseMs = getWritePauseMs(topology);
  const nodes = topology.redis.nodes.map((node) => node.id);
  // The switchover starts no server, so it must not wait for one that is already unavailable.
  const except = listUnavailableNodes(snapshot);
  // If the old master needs a full resync, it may be unable to complete one before that restart.
  if (restartsOldMaster && !canResyncFrom(snapshot, from, to)) except.push(from);
  return {
    from,
    to,
    epoch: snapshot.epoch,
    pauseMs,
    replicas: { before: nodes.filter((id) => id !== from), after: nodes.filter((id) => id !== to) },
    steps: [
      { do: "prefer-replica", node: to },
      { do: "move-master", from, to, pauseMs },
      { do: "restore-settings" },
      { do: "shorten-info-period" },
      {
        do: "await",
        condition: "settled",
        stallTimeoutMs: SETTLE_TIMEOUT_MS,
        ...(except.length > 0 && { except }),
      },
      { do: "set-periods" },
    ],
  };
}

/** Returns the longest time for which a switchover pauses writes, in ms. */
export function getWritePauseMs({ sentinel }: Topology): number {
  return Math.min(MAX_WRITE_PAUSE_MS, Math.floor(sentinel.downAfterMs / 2));
}

/**
 * Returns the replica priorities to set so that Sentinel can only select `to`. The lowest priority above 0
 * wins.
 */
export function computeSwitchoverPriorities(
  topology: Topology,
  snapshot: Snapshot,
  to: NodeId,
): Map<NodeId, number> {
  const competitors = snapshot.nodes.filter(
    (node) => node.state === "up" && node.role === "replica" && node.node !== to && node.priority === 1,
  );
  const getDemotedPriority = (id: NodeId) =>
    Math.max(2, topology.redis.nodes.find((node) => node.id === id)?.priority ?? 0);
  return new Map([
    [to, 1],
    ...competitors.map(({ node }): [NodeId, number] => [node, getDemotedPriority(node)]),
  ]);
}

/**
 * Describes a Sentinel that might not select `to` yet, because it has not polled the new priorities. Returns
 * null if all Sentinels would select it.
 */
export function findStalePriorityReason(topology: Topology, snapshot: Snapshot, to: NodeId): string | null {
  const getNodeId = ({ host, port }: Address) => findNodeByAddress(topology, host, port)?.id;
  const isTarget = (entry: Address) => getNodeId(entry) === to;
  // A Sentinel remembers the last priority of a stopped node, but that node restarts with priority 0.
  const isStopped = (entry: Address) =>
    snapshot.nodes.some(
      ({ node, state }) => node === getNodeId(entry) && (state === "down" || state === "waiting"),
    );
  for (const sentinel of snapshot.sentinels.filter((each) => each.up)) {
    const target = sentinel.replicas.find(isTarget);
    if (target?.priority !== 1) return `${sentinel.node} has not seen the new replica-priority of ${to} yet`;
    const competitor = sentinel.replicas.find(
      (each) => !isTarget(each) && !isStopped(each) && each.priority === 1,
    );
    if (competitor)
      return `${sentinel.node} could still select ${competitor.host}:${competitor.port}, which has the same replica-priority`;
  }
  return null;
}
