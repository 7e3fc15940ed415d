import { getMinReplicasToWrite } from "../topology/durability.ts";
import { describePause } from "../cluster/pause.ts";
import { getRequiredFailoverVotes } from "../cluster/replaceable.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../cluster/snapshot.ts";
import { isFlaggedUnreachable, listPromotableForeignReplicas } from "../cluster/stale.ts";
import { isSameNode } from "../cluster/view.ts";
import { findNodeByAddress, type NodeId, type Topology } from "../topology/model.ts";

/**
 * Whether the steward asks Sentinel for a failover at once.
 *
 * Sentinel waits for down-after because silence is ambiguous; the end of a process is not. Only the runtime's report of
 * it counts (`MasterWatch.ended`): a refused connection may be a firewall's. A forced failover needs no votes, so nothing
 * else may be under way: in every doubt the case is left to Sentinel's own pace, which ends in the same place.
 */
export interface MasterExit {
  /** The node that the last calm look showed as master. */
  master: NodeId;
  /** The config epoch of that look. */
  epoch: number | null;
  /** The user wants the node up: it did not end on request. */
  desired: boolean;
  /** An operation that held the lease when the process ended. */
  operation: string | null;
  /** We were frozen, or our clock jumped. */
  tilted: boolean;
}

/**
 * Longer than a failover that was asked for takes until it is spread: ms. A master that hung and then ended is about to
 * be taken for down; a Sentinel that is elected meanwhile would lead a second failover beside the one asked for.
 */
const MIN_TIME_TO_SDOWN_MS = 400;

/** `wait`: it may be asked within a few of Sentinel's ticks. */
export type FastFailoverDecision = { do: "ask"; sentinel: NodeId } | { do: "wait" | "skip"; why: string };

/**
 * Judges a death by a look that was taken after it.
 *
 * @param prepared the Sentinel that was made to poll the replicas: another one might promote one that has less
 */
export function decideFastFailover(
  topology: Topology,
  exit: MasterExit,
  snapshot: Snapshot,
  preparedSentinel?: NodeId,
): FastFailoverDecision {
  const reason =
    findSupervisorBlocker(topology, exit) ??
    findPauseBlocker(snapshot) ??
    findSentinelBlocker(topology, exit, snapshot) ??
    findPromotionBlocker(snapshot, exit.master) ??
    findDurabilityBlocker(topology, snapshot, exit.master);
  if (reason !== null) return { do: "skip", why: reason };
  const busy = snapshot.sentinels.find((sentinel) => hasJustPromoted(topology, exit.master, sentinel));
  if (busy !== undefined && canStillReconfigureReplicas(topology, busy))
    return { do: "wait", why: `${busy.node} still has the replicas follow ${exit.master}` };
  const free = snapshot.sentinels.filter(
    (sentinel) =>
      canAct(sentinel) && sentinel !== busy && sentinel.node === (preparedSentinel ?? sentinel.node),
  );
  if (free.length === 0) return { do: "skip", why: "no Sentinel is free to lead" };
  // Clients ask the Sentinels in order: the one that is busy with the failover should be the last they meet.
  const leader = free.findLast((sentinel) => hasPolledCandidate(topology, sentinel, snapshot));
  return leader === undefined
    ? { do: "wait", why: "no Sentinel that is free to lead has polled a replica that may be promoted" }
    : { do: "ask", sentinel: leader.node };
}

function findSupervisorBlocker(topology: Topology, exit: MasterExit): string | null {
  if (!topology.failover.fast) return "fastFailover is off";
  if (!exit.desired) return "the master was stopped on request";
  if (exit.operation !== null) return `\`${exit.operation}\` is at work`;
  return exit.tilted ? "we were frozen or the clock jumped" : null;
}

function findPauseBlocker({ pause, observedAt }: Snapshot): string | null {
  return pause === null ? null : describePause(pause, observedAt);
}

function findSentinelBlocker(topology: Topology, exit: MasterExit, snapshot: Snapshot): string | null {
  const active = snapshot.sentinels.filter(canAct);
  if (active.length < getRequiredFailoverVotes(topology, snapshot.sentinels))
    return `only ${active.length} Sentinels can act`;
  for (const sentinel of active) {
    if (hasJustPromoted(topology, exit.master, sentinel)) continue;
    if (sentinel.masterNode !== exit.master) return `${sentinel.node} names another master`;
    if (sentinel.epoch !== exit.epoch) return `${sentinel.node} is at another epoch`;
    const flag = sentinel.flags.find((flag) => ["s_down", "o_down", "failover_in_progress"].includes(flag));
    if (flag !== undefined) return `${sentinel.node} has seen it already (${flag})`;
    const [foreignReplica] = listPromotableForeignReplicas(topology, sentinel);
    if (foreignReplica !== undefined)
      return `${foreignReplica.host}:${foreignReplica.port}, which is not ours, might be promoted`;
    if ((sentinel.downAfterMs ?? Infinity) - (sentinel.silentMs ?? 0) < MIN_TIME_TO_SDOWN_MS)
      return `it was silent before: ${sentinel.node} takes it for down any moment`;
  }
  return null;
}

/** In TILT one neither leads a failover nor goes on with one. */
function canAct({ up, tilt }: SentinelStatus): boolean {
  return up && !tilt;
}

/**
 * A Sentinel that has just heard of another master knows the replicas by their addresses alone (sentinelResetMasterAndChangeAddress), and answers
 * NOGOODSLAVE until it has connected to them and has their INFO.
 */
function hasPolledCandidate(topology: Topology, { replicas }: SentinelStatus, snapshot: Snapshot): boolean {
  const polled = replicas.filter(({ runId, flags }) => runId !== null && !isFlaggedUnreachable(flags));
  return snapshot.nodes
    .filter(isPromotable)
    .some((node) => polled.some((entry) => isSameNode(topology, entry, node)));
}

function isPromotable({ state, role, priority }: RedisStatus): boolean {
  return state === "up" && role === "replica" && (priority ?? 0) > 0;
}

/**
 * Whether it leads the failover that made this node master, and has not come to its end. It cannot now: it waits for the
 * node that is dead (sentinelFailoverDetectEnd), and would refuse to lead another one (INPROG). What it has decided says that
 * it knows of no other master, so it counts among those that agree.
 */
function hasJustPromoted(
  topology: Topology,
  master: NodeId,
  { flags, watches, replicas }: SentinelStatus,
): boolean {
  if (!flags.includes("failover_in_progress") || watches === master) return false;
  const promoted = replicas.find((replica) => replica.flags.includes("promoted"));
  return promoted !== undefined && findNodeByAddress(topology, promoted.host, promoted.port)?.id === master;
}

/**
 * Whether it may yet send a replica after the node that it has promoted: an order that would undo the next promotion, were
 * it to come after that. It has as many places as parallel-syncs, and none becomes free once the node is dead
 * (sentinelFailoverReconfNextSlave). Before it has seen the promotion it sends none.
 */
function canStillReconfigureReplicas(
  topology: Topology,
  { masterNode, watches, replicas, parallelSyncs }: SentinelStatus,
): boolean {
  if (masterNode === watches) return false;
  const countWithFlags = (...flags: string[]) =>
    replicas.filter((replica) => replica.flags.some((flag) => flags.includes(flag))).length;
  const reconfiguring = countWithFlags("reconf_sent", "reconf_inprog");
  const settled = countWithFlags("promoted", "reconf_sent", "reconf_inprog", "reconf_done", "disconnected");
  return settled < replicas.length && reconfiguring < (parallelSyncs ?? topology.sentinel.parallelSyncs);
}

function findPromotionBlocker(snapshot: Snapshot, master: NodeId): string | null {
  const masterStatus = snapshot.nodes.find((status) => status.node === master);
  if (masterStatus?.state === "up" || masterStatus?.state === "loading") return "the master answers";
  return snapshot.nodes.some(isPromotable) ? null : "no replica may be promoted";
}

/**
 * A confirmed write is on as many replicas as make a majority with the master. One of those that are left has it for
 * certain only if no more are missing than can do without.
 */
function findDurabilityBlocker(topology: Topology, snapshot: Snapshot, master: NodeId): string | null {
  if (topology.durability !== "confirmed") return null;
  const replicaCount = topology.redis.nodes.length - 1;
  const needed = replicaCount - getMinReplicasToWrite("confirmed", replicaCount) + 1;
  const visible = snapshot.nodes.filter(
    ({ node, state, role, offset }) =>
      node !== master && state === "up" && role === "replica" && offset !== null,
  );
  if (visible.length >= needed) return null;
  return `durability is confirmed, and only ${visible.length} of ${needed} replicas show what they have`;
}
