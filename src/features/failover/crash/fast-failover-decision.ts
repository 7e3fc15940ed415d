import { getMinReplicasToWrite } from "../../../config/settings/durability.ts";
import { describeFailoverPause } from "../../../cluster/failover/failover-pause.ts";
import { getRequiredFailoverVotes } from "../../../cluster/failover/failover-readiness.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import {
  isFlaggedUnreachable,
  listPromotableForeignReplicas,
} from "../../../cluster/failover/sentinel-entries.ts";
import { isSameNode } from "../../../cluster/cluster-view.ts";
import { findNodeByAddress, type NodeId, type Topology } from "../../../config/topology.ts";
import { hasDiverged } from "../../../cluster/failover/divergence.ts";

/**
 * The circumstances of a master process's exit, from which the supervisor decides whether to force an
 * immediate failover.
 *
 * Sentinel waits for `down-after-milliseconds` because a missing reply is ambiguous, but a process exit is
 * not. Only the runtime's report counts (`MasterProcessExitWatcher.findExitedMaster`), since a firewall can also refuse
 * connections. A forced failover needs no votes, so no other failover may be in progress. In any doubtful
 * case, Sentinel fails over at its own pace, with the same result.
 */
export interface MasterProcessExit {
  /** The master in the last stable observation. */
  master: NodeId;
  /** The config epoch in the last stable observation. */
  epoch: number | null;
  /** True if the node should be running, so its exit was not requested. */
  desired: boolean;
  /** The operation that held the lease when the process exited, if any. */
  operation: string | null;
  /** True if the supervisor was suspended or its clock jumped. */
  tilted: boolean;
}

/**
 * Minimum time left before any Sentinel marks the master down, in ms. Exceeds the time needed to force and
 * propagate a failover.
 *
 * A master that hung before it exited is about to be marked down, and a Sentinel elected in the meantime
 * would lead a second, concurrent failover.
 */
const MIN_TIME_TO_SDOWN_MS = 400;

/**
 * Whether to force a failover, and through which Sentinel. `wait` means that it may become possible within a
 * few Sentinel ticks.
 */
export type FastFailoverDecision =
  | { action: "request"; sentinel: NodeId }
  | { action: "wait" | "skip"; reason: string };

/**
 * Decides whether to force a failover after the master's process exited, based on a snapshot taken after the
 * exit.
 *
 * @param preparedSentinel the Sentinel that was made to poll the replicas; any other might promote a replica
 *   with less data
 */
export function decideFastFailover(
  topology: Topology,
  exit: MasterProcessExit,
  snapshot: Snapshot,
  preparedSentinel?: NodeId,
): FastFailoverDecision {
  const reason =
    findSupervisorBlocker(topology, exit) ??
    findPauseBlocker(snapshot) ??
    findSentinelBlocker(topology, exit, snapshot) ??
    findPromotionBlocker(snapshot, exit.master) ??
    findDurabilityBlocker(topology, snapshot, exit.master);
  if (reason !== null) return { action: "skip", reason };
  const busy = snapshot.sentinels.find((sentinel) => hasJustPromoted(topology, exit.master, sentinel));
  if (busy !== undefined && canStillReconfigureReplicas(topology, busy))
    return {
      action: "wait",
      reason: `${busy.node} is still reconfiguring the replicas to replicate from ${exit.master}`,
    };
  const free = snapshot.sentinels.filter(
    (sentinel) =>
      canAct(sentinel) && sentinel !== busy && sentinel.node === (preparedSentinel ?? sentinel.node),
  );
  if (free.length === 0) return { action: "skip", reason: "no Sentinel is available to lead the failover" };
  // Clients query the Sentinels in order, so give the failover to the one that they reach last.
  const leader = free.findLast((sentinel) => hasPolledCandidate(topology, sentinel, snapshot));
  return leader === undefined
    ? { action: "wait", reason: "no available Sentinel has polled a promotable replica yet" }
    : { action: "request", sentinel: leader.node };
}

function findSupervisorBlocker(topology: Topology, exit: MasterProcessExit): string | null {
  if (!topology.failover.onCrash) return "failover.onCrash is off";
  if (!exit.desired) return "the master was stopped intentionally";
  if (exit.operation !== null) return `\`${exit.operation}\` is in progress`;
  return exit.tilted ? "the supervisor was suspended or the system clock jumped" : null;
}

function findPauseBlocker({ pause, observedAt }: Snapshot): string | null {
  return pause === null ? null : describeFailoverPause(pause, observedAt);
}

function findSentinelBlocker(topology: Topology, exit: MasterProcessExit, snapshot: Snapshot): string | null {
  const active = snapshot.sentinels.filter(canAct);
  if (active.length < getRequiredFailoverVotes(topology, snapshot.sentinels))
    return `only ${active.length} Sentinels are reachable and not in TILT mode`;
  for (const sentinel of active) {
    if (hasJustPromoted(topology, exit.master, sentinel)) continue;
    if (sentinel.masterNode !== exit.master) return `${sentinel.node} reports a different master`;
    if (sentinel.epoch !== exit.epoch) return `${sentinel.node} reports a different config epoch`;
    const flag = sentinel.flags.find((flag) => ["s_down", "o_down", "failover_in_progress"].includes(flag));
    if (flag !== undefined) return `${sentinel.node} has already detected the failure (${flag})`;
    const [foreignReplica] = listPromotableForeignReplicas(topology, sentinel);
    if (foreignReplica !== undefined)
      return `the unmanaged replica ${foreignReplica.host}:${foreignReplica.port} might be promoted`;
    if ((sentinel.downAfterMs ?? Infinity) - (sentinel.lastPingReplyMs ?? 0) < MIN_TIME_TO_SDOWN_MS)
      return `the master was unresponsive before it exited, and ${sentinel.node} is about to mark it as down`;
  }
  return null;
}

/**
 * Returns true if the Sentinel is reachable and not in TILT mode, in which it neither starts nor continues a
 * failover.
 */
function canAct({ up, tilt }: SentinelStatus): boolean {
  return up && !tilt;
}

/**
 * Returns true if the Sentinel has polled a promotable replica.
 *
 * Right after a master change, a Sentinel knows only the replicas' addresses
 * (`sentinelResetMasterAndChangeAddress`). It replies NOGOODSLAVE until it has connected to them and received
 * their INFO.
 */
function hasPolledCandidate(topology: Topology, { replicas }: SentinelStatus, snapshot: Snapshot): boolean {
  const polled = replicas.filter(({ runId, flags }) => runId !== null && !isFlaggedUnreachable(flags));
  return snapshot.nodes
    .filter(isPromotable)
    .some((node) => polled.some((entry) => isSameNode(topology, entry, node)));
}

function isPromotable(node: RedisStatus): boolean {
  return node.state === "up" && node.role === "replica" && (node.priority ?? 0) > 0 && !hasDiverged(node);
}

/**
 * Returns true if the Sentinel is still leading the failover that promoted `master`.
 *
 * That failover cannot finish, because it waits for the dead node (`sentinelFailoverDetectEnd`), and the
 * Sentinel would refuse another one (INPROG). Its decision shows that it knows no other master, so it counts
 * as agreeing.
 */
function hasJustPromoted(
  topology: Topology,
  master: NodeId,
  { flags, monitoredNode, replicas }: SentinelStatus,
): boolean {
  if (!flags.includes("failover_in_progress") || monitoredNode === master) return false;
  const promoted = replicas.find((replica) => replica.flags.includes("promoted"));
  return promoted !== undefined && findNodeByAddress(topology, promoted.host, promoted.port)?.id === master;
}

/**
 * Returns true if the Sentinel may still point a replica at the node that it promoted, which could undo the
 * next promotion.
 *
 * It reconfigures at most `parallel-syncs` replicas at a time, and no slot becomes free once that node is
 * dead (`sentinelFailoverReconfNextSlave`). It reconfigures none before it has seen the promotion.
 */
function canStillReconfigureReplicas(
  topology: Topology,
  { masterNode, monitoredNode, replicas, parallelSyncs }: SentinelStatus,
): boolean {
  if (masterNode === monitoredNode) return false;
  const countWithFlags = (...flags: string[]) =>
    replicas.filter((replica) => replica.flags.some((flag) => flags.includes(flag))).length;
  const reconfiguring = countWithFlags("reconf_sent", "reconf_inprog");
  const settled = countWithFlags("promoted", "reconf_sent", "reconf_inprog", "reconf_done", "disconnected");
  return settled < replicas.length && reconfiguring < (parallelSyncs ?? topology.sentinel.parallelSyncs);
}

function findPromotionBlocker(snapshot: Snapshot, master: NodeId): string | null {
  const masterStatus = snapshot.nodes.find((status) => status.node === master);
  if (masterStatus?.state === "up" || masterStatus?.state === "loading") return "the master is responding";
  return snapshot.nodes.some(isPromotable) ? null : "no replica is eligible for promotion";
}

/**
 * Returns a reason to skip if `durability: confirmed` is set and too few replicas report their offset;
 * otherwise null.
 *
 * A confirmed write is on a majority of the nodes, including the master. Enough replicas must be visible that
 * at least one of them is certain to have it.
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
  return `durability is set to confirmed, and only ${visible.length} of the required ${needed} replicas report their replication offset`;
}
