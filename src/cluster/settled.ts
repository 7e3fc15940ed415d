import { nodeAt, type NodeId, type Topology } from "../topology/model.ts";
import type { RedisSeen, SentinelSeen, Snapshot } from "./snapshot.ts";
import { nameAt, sameNode } from "./view.ts";

/**
 * The problems that still keep the cluster from being whole: one sentence each, none when it is.
 *
 * Whole means that it would survive the loss of its master this instant: every Sentinel answers, agrees, has
 * polled every replica and would find it fit to be promoted (a Sentinel that has not polled answers NOGOODSLAVE).
 */
export function unsettled(topology: Topology, snapshot: Snapshot): string[] {
  const named = snapshot.master;
  if (named === null)
    return [
      ...snapshot.sentinels.flatMap(sentinelAnswers),
      "no majority of the Sentinels names a master yet",
    ];
  return [
    ...snapshot.nodes.flatMap((node) => nodeSettled(topology, node, named)),
    ...snapshot.sentinels.flatMap((sentinel) => sentinelSettled(topology, sentinel, snapshot)),
  ];
}

/**
 * The same in a few words while it only takes its time, as in `waiting for 3 replicas to sync`; null where something is wrong
 * that only a sentence tells.
 */
export function settling(topology: Topology, snapshot: Snapshot): string | null {
  const { master, nodes, sentinels } = snapshot;
  if (master === null) return null;
  const isFine = ({ state, complaints }: RedisSeen) => state === "up" && complaints.link === undefined;
  const isWell = (seen: SentinelSeen) => seen.up && seen.quorumOk !== false && troubleOf(seen).length === 0;
  if (!nodes.every(isFine) || !sentinels.every(isWell)) return null;
  const late = nodes.filter((node) => nodeSettled(topology, node, master).length > 0);
  if (late.some(({ node }) => node === master.node))
    return `the Sentinels to confirm ${master.node} as master`;
  if (late.length > 0) return `${late.length} ${late.length === 1 ? "replica" : "replicas"} to sync`;
  return "the Sentinels to agree and know every replica";
}

/** The problems that still keep one node from doing its part, whatever the others do. */
export function unsettledNode(
  topology: Topology,
  { nodes, sentinels, master }: Snapshot,
  id: NodeId,
): string[] {
  const sentinel = sentinels.find(({ node }) => node === id);
  if (sentinel !== undefined)
    return [...sentinelAnswers(sentinel), ...notReachedYet(topology, sentinel, sentinels)];
  const seen = nodes.find(({ node }) => node === id);
  return seen === undefined ? [] : nodeSettled(topology, seen, master);
}

/** Whether such a sentence is about one of these nodes. */
export function mentions(line: string, nodes: readonly NodeId[]): boolean {
  const words = new Set(line.split(/[\s:,]+/));
  return nodes.some((node) => words.has(node));
}

function nodeSettled(topology: Topology, seen: RedisSeen, master: Snapshot["master"]): string[] {
  if (seen.state !== "up")
    return [`${seen.node} is ${seen.state}${seen.reason === null ? "" : `: ${seen.reason}`}`];
  if (seen.node === master?.node) {
    if (seen.role !== "master") return [`${seen.node} is named master but still a replica`];
    return seen.fenced ? [`${seen.node} refuses writes until the Sentinels confirm it as master`] : [];
  }
  if (seen.role !== "replica") return [`${seen.node} is not a replica yet`];
  if (seen.link !== "up") {
    const why = seen.complaints.link === undefined ? "" : `: ${seen.complaints.link}`;
    return [`${seen.node} is not in sync with its master yet${why}`];
  }
  // It has its data through another replica, and none once that one ends.
  if (master !== null && seen.follows !== null && !sameNode(topology, seen.follows, master))
    return [`${seen.node} still follows ${nameAt(topology, seen.follows)}`];
  const configured = topology.redis.nodes.find((node) => node.id === seen.node)?.priority ?? 0;
  return seen.priority === 0 && configured > 0 ? [`${seen.node} may not be promoted yet`] : [];
}

function sentinelSettled(topology: Topology, seen: SentinelSeen, snapshot: Snapshot): string[] {
  if (!seen.up) return sentinelAnswers(seen);
  if (seen.masterNode !== snapshot.master?.node || seen.epoch !== snapshot.epoch) {
    return [`${seen.node} does not agree with the others yet`];
  }
  const trouble = troubleOf(seen);
  if (trouble.length > 0) return [`${seen.node} reports ${trouble.join(", ")}`];
  if (seen.quorumOk === false) return [`${seen.node} sees no quorum: ${seen.quorumMessage ?? ""}`];
  const others = topology.sentinel.nodes.length - 1;
  if (seen.otherSentinels !== null && seen.otherSentinels < others) {
    return [`${seen.node} knows ${seen.otherSentinels} of ${others} other Sentinels yet`];
  }
  return [...notReachedYet(topology, seen, snapshot.sentinels), ...unknownReplicas(topology, seen, snapshot)];
}

/** So long after its start a Sentinel is waited for to be reached. After that it will not pass by itself, and is a finding. */
const NEW_SECONDS = 10;

/** Whether a Sentinel has only just started. */
export function isNew({ uptimeSeconds }: SentinelSeen): boolean {
  return uptimeSeconds !== null && uptimeSeconds < NEW_SECONDS;
}

/** Whether a Sentinel knows another one that answers us, and has no link to it. */
export function cannotReach(topology: Topology, from: SentinelSeen, to: SentinelSeen): boolean {
  const entries = from.peers.filter(({ host, port }) => nodeAt(topology, host, port)?.id === to.node);
  return to.up && entries.length > 0 && !entries.some(({ up }) => up);
}

/**
 * A Sentinel that was restarted is reached by the others up to a ping period later (sentinelReconnectInstance). Until then nobody asks for
 * its vote, so nothing keeps it from standing for election right after another one has won, and from promoting a second replica.
 */
function notReachedYet(topology: Topology, seen: SentinelSeen, others: readonly SentinelSeen[]): string[] {
  if (!isNew(seen)) return [];
  return others
    .filter((other) => cannotReach(topology, other, seen))
    .map(({ node }) => `${node} has not reached ${seen.node} yet`);
}

function troubleOf({ flags }: SentinelSeen): string[] {
  return flags.filter((flag) => ["s_down", "o_down", "failover_in_progress"].includes(flag));
}

/** A replica that is not up says so itself. */
function unknownReplicas(topology: Topology, seen: SentinelSeen, snapshot: Snapshot): string[] {
  const up = new Set(snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node));
  return topology.redis.nodes
    .filter((node) => node.id !== snapshot.master?.node && !node.hidden && up.has(node.id))
    .flatMap((node) => {
      const fit = seen.replicas.some(
        (entry) =>
          nodeAt(topology, entry.host, entry.port)?.id === node.id &&
          entry.linkUp &&
          (entry.priority > 0 || node.priority === 0) &&
          !entry.flags.some((flag) => flag === "s_down" || flag === "disconnected"),
      );
      return fit ? [] : [`${seen.node} has not found ${node.id} fit to be promoted yet`];
    });
}

function sentinelAnswers(seen: SentinelSeen): string[] {
  return seen.up ? [] : [`${seen.node} does not answer${seen.reason === null ? "" : `: ${seen.reason}`}`];
}
