import { findNodeByAddress, type NodeId, type Topology } from "../../config/topology.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../snapshot.ts";
import { formatNodeOrAddress, isSameNode } from "../cluster-view.ts";
import { describePromotionEviction } from "../resources/eviction.ts";
import { hasDiverged } from "../failover/divergence.ts";
import { isFlaggedUnreachable } from "../failover/sentinel-entries.ts";

/** A condition that keeps the cluster from being fully healthy. */
export interface ConvergenceIssue {
  message: string;
  /** The nodes and Sentinels that it concerns. */
  nodes: readonly NodeId[];
}

/** Lists the messages of `findConvergenceIssues`. */
export function listConvergenceIssues(topology: Topology, snapshot: Snapshot): string[] {
  return findConvergenceIssues(topology, snapshot).map(({ message }) => message);
}

/**
 * Returns the conditions that keep the cluster from being fully healthy, or none once it has converged.
 *
 * A converged cluster would survive the immediate loss of its master: every Sentinel is reachable, agrees
 * with the others, and has polled every replica and found it eligible. A Sentinel that has not polled yet
 * replies `NOGOODSLAVE`. The nodes of excluded hosts are ignored, unless one of them is the master.
 */
export function findConvergenceIssues(topology: Topology, observed: Snapshot): ConvergenceIssue[] {
  const snapshot = withoutExcludedNodes(observed);
  const master = snapshot.master;
  if (master === null)
    return [
      ...snapshot.sentinels.flatMap(listReachabilityIssues),
      { message: "no master is reported by a majority of the Sentinels yet", nodes: [] },
    ];
  // Progress messages show only the first issue, and the master's usually causes the others.
  const nodes = snapshot.nodes.toSorted(
    (a, b) => Number(b.node === master.node) - Number(a.node === master.node),
  );
  return [
    ...nodes.flatMap((node) => listDataNodeIssues(topology, node, snapshot)),
    ...snapshot.sentinels.flatMap((sentinel) => listSentinelIssues(topology, sentinel, snapshot)),
  ];
}

/** Removes the replicas and Sentinels of excluded hosts from a snapshot. The master stays, wherever it is. */
export function withoutExcludedNodes(snapshot: Snapshot): Snapshot {
  const { excludedNodes, master, nodes, sentinels } = snapshot;
  if (excludedNodes === undefined) return snapshot;
  const isKept = ({ node }: { node: NodeId }) => node === master?.node || !excludedNodes.has(node);
  return { ...snapshot, nodes: nodes.filter(isKept), sentinels: sentinels.filter(isKept) };
}

/**
 * Returns a short phrase for what a converging cluster is waiting for, such as `3 replicas to sync`. Returns
 * null if there is a problem that needs a full message.
 */
export function summarizeConvergenceWait(topology: Topology, snapshot: Snapshot): string | null {
  const { master, nodes, sentinels } = withoutExcludedNodes(snapshot);
  if (master === null) return null;
  const isNodeOk = ({ state, logErrors }: RedisStatus) => state === "up" && logErrors.link === undefined;
  const isSentinelOk = (status: SentinelStatus) =>
    status.up && status.quorumOk !== false && getFailureFlags(status).length === 0;
  if (!nodes.every(isNodeOk) || !sentinels.every(isSentinelOk)) return null;
  const pending = nodes.filter((node) => listDataNodeIssues(topology, node, snapshot).length > 0);
  if (pending.some(({ node }) => node === master.node))
    return `the Sentinels to confirm ${master.node} as master`;
  if (pending.length > 0) return `${pending.length} ${pending.length === 1 ? "replica" : "replicas"} to sync`;
  return "the Sentinels to agree and discover all replicas";
}

/**
 * Lists the conditions that keep one data node or Sentinel from being ready, regardless of the health of the
 * other nodes.
 */
export function listNodeConvergenceIssues(topology: Topology, snapshot: Snapshot, id: NodeId): string[] {
  const { nodes, sentinels } = snapshot;
  const sentinel = sentinels.find(({ node }) => node === id);
  if (sentinel !== undefined)
    return [...listReachabilityIssues(sentinel), ...listPendingPeerLinks(topology, sentinel, sentinels)].map(
      ({ message }) => message,
    );
  const status = nodes.find(({ node }) => node === id);
  return status === undefined
    ? []
    : listDataNodeIssues(topology, status, snapshot).map(({ message }) => message);
}

/** Returns true if the issue concerns one of the nodes. */
export function isIssueAbout(issue: ConvergenceIssue, nodes: readonly NodeId[]): boolean {
  return issue.nodes.some((node) => nodes.includes(node));
}

/** Creates an issue whose message is the first node's name, followed by `predicate`. */
function createIssue(node: NodeId, predicate: string, ...others: NodeId[]): ConvergenceIssue {
  return { message: `${node} ${predicate}`, nodes: [node, ...others] };
}

function listDataNodeIssues(topology: Topology, status: RedisStatus, snapshot: Snapshot): ConvergenceIssue[] {
  const { master } = snapshot;
  if (status.state !== "up")
    return [
      createIssue(status.node, `is ${status.state}${status.reason === null ? "" : `: ${status.reason}`}`),
    ];
  if (status.node === master?.node) {
    if (status.role !== "master")
      return [createIssue(status.node, "is still a replica, although the Sentinels report it as master")];
    return status.fenced
      ? [createIssue(status.node, "does not accept writes until the Sentinels confirm it as master")]
      : [];
  }
  if (status.role !== "replica") return [createIssue(status.node, "is not a replica yet")];
  if (status.link !== "up") {
    const detail = status.logErrors.link === undefined ? "" : `: ${status.logErrors.link.message}`;
    return [createIssue(status.node, `is not in sync with its master yet${detail}`)];
  }
  // A chained replica stops receiving data when the intermediate replica exits.
  if (master !== null && status.replicaOf !== null && !isSameNode(topology, status.replicaOf, master)) {
    const source = formatNodeOrAddress(topology, status.replicaOf);
    return [createIssue(status.node, `still replicates from ${source}`, source)];
  }
  const configuredPriority = topology.redis.nodes.find((node) => node.id === status.node)?.priority ?? 0;
  return status.priority === 0 && configuredPriority > 0 && !staysIneligible(snapshot, status)
    ? [createIssue(status.node, "is not eligible for promotion yet")]
    : [];
}

/** Returns true for a replica that stays ineligible until an operator acts, so that waiting for it is pointless. */
function staysIneligible(snapshot: Snapshot, status: RedisStatus): boolean {
  return hasDiverged(status) || describePromotionEviction(snapshot, status) !== null;
}

function listSentinelIssues(
  topology: Topology,
  status: SentinelStatus,
  snapshot: Snapshot,
): ConvergenceIssue[] {
  if (!status.up) return listReachabilityIssues(status);
  if (status.masterNode !== snapshot.master?.node || status.epoch !== snapshot.epoch) {
    return [createIssue(status.node, "does not agree with the other Sentinels yet")];
  }
  const failureFlags = getFailureFlags(status);
  if (failureFlags.length > 0) return [createIssue(status.node, `reports ${failureFlags.join(", ")}`)];
  if (status.quorumOk === false)
    return [createIssue(status.node, `cannot reach a quorum: ${status.quorumMessage ?? ""}`)];
  const expectedPeers =
    topology.sentinel.nodes.filter(({ id }) => !snapshot.excludedNodes?.has(id)).length - 1;
  if (status.otherSentinels !== null && status.otherSentinels < expectedPeers) {
    return [
      createIssue(
        status.node,
        `has discovered only ${status.otherSentinels} of ${expectedPeers} other Sentinels`,
      ),
    ];
  }
  return [
    ...listPendingPeerLinks(topology, status, snapshot.sentinels),
    ...listIneligibleReplicas(topology, status, snapshot),
  ];
}

/**
 * How long peers may take to connect to a Sentinel after it starts. After that, a missing link will not
 * recover on its own and is reported as a finding.
 */
const SENTINEL_STARTUP_GRACE_SECONDS = 10;

/** Returns true if the Sentinel is still within its startup grace period. */
export function isSentinelJustStarted({ uptimeSeconds }: SentinelStatus): boolean {
  return uptimeSeconds !== null && uptimeSeconds < SENTINEL_STARTUP_GRACE_SECONDS;
}

/** Returns true if Sentinel `from` knows Sentinel `to` but has no link to it, although `to` is up. */
export function isPeerLinkDown(topology: Topology, from: SentinelStatus, to: SentinelStatus): boolean {
  const entries = from.peers.filter(
    ({ host, port }) => findNodeByAddress(topology, host, port)?.id === to.node,
  );
  return to.up && entries.length > 0 && !entries.some(({ up }) => up);
}

/**
 * Lists the peers that have not yet reconnected to a Sentinel that just started.
 *
 * Reconnecting takes up to one ping period (sentinelReconnectInstance). Until then the restarted Sentinel
 * receives no vote requests, so it could start an election right after another Sentinel has won and promote a
 * second replica.
 */
function listPendingPeerLinks(
  topology: Topology,
  status: SentinelStatus,
  others: readonly SentinelStatus[],
): ConvergenceIssue[] {
  if (!isSentinelJustStarted(status)) return [];
  return others
    .filter((other) => isPeerLinkDown(topology, other, status))
    .map(({ node }) => createIssue(node, `has not connected to ${status.node} yet`, status.node));
}

function getFailureFlags({ flags }: SentinelStatus): string[] {
  return flags.filter((flag) => ["s_down", "o_down", "failover_in_progress"].includes(flag));
}

/**
 * Lists the replicas that the Sentinel does not yet consider eligible. Skips replicas that are not up,
 * because they are reported separately.
 */
function listIneligibleReplicas(
  topology: Topology,
  status: SentinelStatus,
  snapshot: Snapshot,
): ConvergenceIssue[] {
  const expected = snapshot.nodes.filter((node) => node.state === "up" && !staysIneligible(snapshot, node));
  const up = new Set(expected.map(({ node }) => node));
  return topology.redis.nodes
    .filter((node) => node.id !== snapshot.master?.node && !node.hidden && up.has(node.id))
    .flatMap((node) => {
      const isEligible = status.replicas.some(
        (entry) =>
          findNodeByAddress(topology, entry.host, entry.port)?.id === node.id &&
          entry.linkUp &&
          (entry.priority > 0 || node.priority === 0) &&
          !isFlaggedUnreachable(entry.flags),
      );
      return isEligible
        ? []
        : [createIssue(status.node, `does not consider ${node.id} eligible for promotion yet`, node.id)];
    });
}

function listReachabilityIssues(status: SentinelStatus): ConvergenceIssue[] {
  return status.up
    ? []
    : [createIssue(status.node, `is not responding${status.reason === null ? "" : `: ${status.reason}`}`)];
}
