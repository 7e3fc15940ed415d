import { findNodeByAddress, type NodeId, type Topology } from "../topology/model.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "./snapshot.ts";
import { formatNodeOrAddress, isSameNode } from "./view.ts";

/**
 * The problems that still keep the cluster from being whole: one sentence each, none when it is.
 *
 * Whole means that it would survive the loss of its master this instant: every Sentinel answers, agrees, has
 * polled every replica and would find it fit to be promoted (a Sentinel that has not polled answers NOGOODSLAVE).
 */
export function listConvergenceIssues(topology: Topology, snapshot: Snapshot): string[] {
  const master = snapshot.master;
  if (master === null)
    return [
      ...snapshot.sentinels.flatMap(listReachabilityIssues),
      "no majority of the Sentinels names a master yet",
    ];
  return [
    ...snapshot.nodes.flatMap((node) => listDataNodeIssues(topology, node, master)),
    ...snapshot.sentinels.flatMap((sentinel) => listSentinelIssues(topology, sentinel, snapshot)),
  ];
}

/**
 * The same in a few words while it only takes its time, as in `waiting for 3 replicas to sync`; null where something is wrong
 * that only a sentence tells.
 */
export function summarizeConvergenceWait(topology: Topology, snapshot: Snapshot): string | null {
  const { master, nodes, sentinels } = snapshot;
  if (master === null) return null;
  const isNodeOk = ({ state, complaints }: RedisStatus) => state === "up" && complaints.link === undefined;
  const isSentinelOk = (status: SentinelStatus) =>
    status.up && status.quorumOk !== false && getFailureFlags(status).length === 0;
  if (!nodes.every(isNodeOk) || !sentinels.every(isSentinelOk)) return null;
  const pending = nodes.filter((node) => listDataNodeIssues(topology, node, master).length > 0);
  if (pending.some(({ node }) => node === master.node))
    return `the Sentinels to confirm ${master.node} as master`;
  if (pending.length > 0) return `${pending.length} ${pending.length === 1 ? "replica" : "replicas"} to sync`;
  return "the Sentinels to agree and know every replica";
}

/** The problems that still keep one node from doing its part, whatever the others do. */
export function listNodeConvergenceIssues(
  topology: Topology,
  { nodes, sentinels, master }: Snapshot,
  id: NodeId,
): string[] {
  const sentinel = sentinels.find(({ node }) => node === id);
  if (sentinel !== undefined)
    return [...listReachabilityIssues(sentinel), ...listPendingPeerLinks(topology, sentinel, sentinels)];
  const status = nodes.find(({ node }) => node === id);
  return status === undefined ? [] : listDataNodeIssues(topology, status, master);
}

/** Whether such a sentence is about one of these nodes. */
export function doesMentionNode(message: string, nodes: readonly NodeId[]): boolean {
  const words = new Set(message.split(/[\s:,]+/));
  return nodes.some((node) => words.has(node));
}

function listDataNodeIssues(topology: Topology, status: RedisStatus, master: Snapshot["master"]): string[] {
  if (status.state !== "up")
    return [`${status.node} is ${status.state}${status.reason === null ? "" : `: ${status.reason}`}`];
  if (status.node === master?.node) {
    if (status.role !== "master") return [`${status.node} is named master but still a replica`];
    return status.fenced ? [`${status.node} refuses writes until the Sentinels confirm it as master`] : [];
  }
  if (status.role !== "replica") return [`${status.node} is not a replica yet`];
  if (status.link !== "up") {
    const detail = status.complaints.link === undefined ? "" : `: ${status.complaints.link}`;
    return [`${status.node} is not in sync with its master yet${detail}`];
  }
  // It has its data through another replica, and none once that one ends.
  if (master !== null && status.follows !== null && !isSameNode(topology, status.follows, master))
    return [`${status.node} still follows ${formatNodeOrAddress(topology, status.follows)}`];
  const configuredPriority = topology.redis.nodes.find((node) => node.id === status.node)?.priority ?? 0;
  return status.priority === 0 && configuredPriority > 0 ? [`${status.node} may not be promoted yet`] : [];
}

function listSentinelIssues(topology: Topology, status: SentinelStatus, snapshot: Snapshot): string[] {
  if (!status.up) return listReachabilityIssues(status);
  if (status.masterNode !== snapshot.master?.node || status.epoch !== snapshot.epoch) {
    return [`${status.node} does not agree with the others yet`];
  }
  const failureFlags = getFailureFlags(status);
  if (failureFlags.length > 0) return [`${status.node} reports ${failureFlags.join(", ")}`];
  if (status.quorumOk === false) return [`${status.node} sees no quorum: ${status.quorumMessage ?? ""}`];
  const expectedPeers = topology.sentinel.nodes.length - 1;
  if (status.otherSentinels !== null && status.otherSentinels < expectedPeers) {
    return [`${status.node} knows ${status.otherSentinels} of ${expectedPeers} other Sentinels yet`];
  }
  return [
    ...listPendingPeerLinks(topology, status, snapshot.sentinels),
    ...listIneligibleReplicas(topology, status, snapshot),
  ];
}

/** So long after its start a Sentinel is waited for to be reached. After that it will not pass by itself, and is a finding. */
const SENTINEL_STARTUP_GRACE_SECONDS = 10;

/** Whether a Sentinel has only just started. */
export function isSentinelJustStarted({ uptimeSeconds }: SentinelStatus): boolean {
  return uptimeSeconds !== null && uptimeSeconds < SENTINEL_STARTUP_GRACE_SECONDS;
}

/** Whether a Sentinel knows another one that answers us, and has no link to it. */
export function isPeerLinkDown(topology: Topology, from: SentinelStatus, to: SentinelStatus): boolean {
  const entries = from.peers.filter(
    ({ host, port }) => findNodeByAddress(topology, host, port)?.id === to.node,
  );
  return to.up && entries.length > 0 && !entries.some(({ up }) => up);
}

/**
 * A Sentinel that was restarted is reached by the others up to a ping period later (sentinelReconnectInstance). Until then nobody asks for
 * its vote, so nothing keeps it from standing for election right after another one has won, and from promoting a second replica.
 */
function listPendingPeerLinks(
  topology: Topology,
  status: SentinelStatus,
  others: readonly SentinelStatus[],
): string[] {
  if (!isSentinelJustStarted(status)) return [];
  return others
    .filter((other) => isPeerLinkDown(topology, other, status))
    .map(({ node }) => `${node} has not reached ${status.node} yet`);
}

function getFailureFlags({ flags }: SentinelStatus): string[] {
  return flags.filter((flag) => ["s_down", "o_down", "failover_in_progress"].includes(flag));
}

/** A replica that is not up says so itself. */
function listIneligibleReplicas(topology: Topology, status: SentinelStatus, snapshot: Snapshot): string[] {
  const up = new Set(snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node));
  return topology.redis.nodes
    .filter((node) => node.id !== snapshot.master?.node && !node.hidden && up.has(node.id))
    .flatMap((node) => {
      const isEligible = status.replicas.some(
        (entry) =>
          findNodeByAddress(topology, entry.host, entry.port)?.id === node.id &&
          entry.linkUp &&
          (entry.priority > 0 || node.priority === 0) &&
          !entry.flags.some((flag) => flag === "s_down" || flag === "disconnected"),
      );
      return isEligible ? [] : [`${status.node} has not found ${node.id} fit to be promoted yet`];
    });
}

function listReachabilityIssues(status: SentinelStatus): string[] {
  return status.up
    ? []
    : [`${status.node} does not answer${status.reason === null ? "" : `: ${status.reason}`}`];
}
