import { getRequiredFailoverVotes } from "../../../cluster/failover/failover-readiness.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { getMinDownAfterMs } from "../../../config/settings/failover-profiles.ts";
import { findNodeByAddress, type NodeId, type RedisNode, type Topology } from "../../../config/topology.ts";
import type { SentinelEventAddress, SentinelEvent } from "../../../redis/sentinel-events.ts";

/** A Sentinel's reply while the selected replica is being promoted. */
export interface SentinelViewDuringPromotion {
  node: NodeId;
  /** The ID that the Sentinel votes with (`SENTINEL MYID`), which differs from the run ID in its INFO. */
  id: string;
  flags: readonly string[];
  /** The `config-epoch` of the Sentinel's master entry. */
  epoch: number | null;
  downAfterMs: number | null;
  quorum: number | null;
  /**
   * The ping period in ms. Null if the Sentinel cannot report it (Redis 6.2), in which case the default
   * applies.
   */
  pingMs: number | null;
}

export interface FailoverPropagationInput {
  /** The operation or pause that blocks propagation, as text for a message; null if there is none. */
  blockedReason: string | null;
  /** Time since the `+selected-slave` event was received, in ms. */
  ageMs: number;
  /** The replies of the Sentinels that responded. */
  replies: readonly SentinelViewDuringPromotion[];
  /** The latest snapshot, which may predate the failover. */
  lastSnapshot: Snapshot | null;
}

export type FailoverPropagationDecision =
  | { action: "propagate"; id: string; promoted: RedisNode; others: RedisNode[] }
  | { action: "skip"; reason: string };

/**
 * Maximum time from replica selection to promotion, in ms. A promotion takes a few Sentinel ticks; any longer
 * means that it failed or the supervisor was suspended.
 */
export const PROMOTION_TIMEOUT_MS = 3_000;

/** The default `sentinel_ping_period`, in ms, for versions in which it cannot be changed. */
const DEFAULT_PING_PERIOD_MS = 1000;

/**
 * Decides whether the supervisor propagates a Sentinel's failover decision to the other Sentinels and
 * replicas. Skips in every doubtful case, and Sentinel then completes the failover at its own pace.
 */
export function decideFailoverPropagation(
  topology: Topology,
  decided: FailoverWithSelectedReplica,
  facts: FailoverPropagationInput,
): FailoverPropagationDecision {
  const { replies, lastSnapshot } = facts;
  const reason =
    findSupervisorBlocker(topology, facts) ??
    findSentinelBlocker(topology, decided, replies) ??
    findUnsafeDownAfter(replies);
  if (reason !== null) return { action: "skip", reason };
  const id = replies.find((each) => each.node === decided.leader)?.id;
  const promoted = findNodeByAddress(topology, decided.selectedReplica.host, decided.selectedReplica.port);
  if (id === undefined || promoted?.kind !== "redis")
    return { action: "skip", reason: "the selected replica is not a node of this cluster" };
  if (lastSnapshot === null)
    return { action: "skip", reason: "the supervisor has not observed the cluster yet" };
  return {
    action: "propagate",
    id,
    promoted,
    others: listReplicasToReconfigure(topology, decided, promoted, lastSnapshot),
  };
}

function findSupervisorBlocker(
  topology: Topology,
  { blockedReason, ageMs }: FailoverPropagationInput,
): string | null {
  if (!topology.failover.propagate) return "failover.propagate is off";
  if (blockedReason !== null) return blockedReason;
  return ageMs > PROMOTION_TIMEOUT_MS ? "the supervisor was suspended, or the promotion took too long" : null;
}

/** Returns true if enough Sentinels replied to elect a leader. */
export function hasEnoughSentinelReplies(
  topology: Topology,
  replies: readonly SentinelViewDuringPromotion[],
): boolean {
  const answering = replies.map(({ quorum }) => ({ up: true, quorum }));
  return replies.length >= getRequiredFailoverVotes(topology, answering);
}

function findSentinelBlocker(
  topology: Topology,
  decided: FailoverWithSelectedReplica,
  replies: readonly SentinelViewDuringPromotion[],
): string | null {
  if (!hasEnoughSentinelReplies(topology, replies)) return `only ${replies.length} Sentinels are responding`;
  const leader = replies.find((each) => each.node === decided.leader);
  if (leader === undefined) return `the failover leader ${decided.leader} is not responding`;
  if (!leader.flags.includes("failover_in_progress"))
    return `${decided.leader} is no longer leading a failover`;
  // The old master would be demoted before the leader sees the promotion. That closes the leader's connection,
  // which can crash it (valkey-io/valkey#4066).
  if (leader.flags.includes("coordinated_failover")) return "the failover is coordinated";
  const later = replies.find((each) => (each.epoch ?? Infinity) >= decided.epoch);
  return later === undefined ? null : `${later.node} is already at config epoch ${later.epoch ?? "unknown"}`;
}

/**
 * Returns a reason to skip if a Sentinel's effective down-after is too short for its ping period (see
 * `getMinDownAfterMs`). Such a Sentinel would mark the new master down if it learned about it early.
 */
function findUnsafeDownAfter(replies: readonly SentinelViewDuringPromotion[]): string | null {
  const tooShort = replies.find(
    ({ downAfterMs, pingMs }) => (downAfterMs ?? 0) < getMinDownAfterMs(pingMs ?? DEFAULT_PING_PERIOD_MS),
  );
  return tooShort === undefined
    ? null
    : `down-after-milliseconds on ${tooShort.node} is too short for its ping period`;
}

/** Lists the replicas that were up in the snapshot, except the old and the new master. */
function listReplicasToReconfigure(
  topology: Topology,
  { from }: FailoverWithSelectedReplica,
  promoted: RedisNode,
  { nodes }: Snapshot,
): RedisNode[] {
  const oldMaster = findNodeByAddress(topology, from.host, from.port);
  return topology.redis.nodes.filter(
    ({ id }) =>
      id !== promoted.id &&
      id !== oldMaster?.id &&
      nodes.some((status) => status.node === id && status.state === "up" && status.role === "replica"),
  );
}

/** The state of a failover attempt, according to the events of the Sentinel that leads it. */
export interface FailoverAttempt {
  epoch: number;
  from: SentinelEventAddress;
  /** True if the failover was forced with `SENTINEL FAILOVER` instead of triggered by ODOWN. */
  forced: boolean;
  elected: boolean;
  selectedReplica: SentinelEventAddress | null;
}

/** A Sentinel's failover state, derived from the events received since subscribing to it. */
export interface SentinelFailoverProgress {
  /**
   * The latest epoch that the Sentinel entered. If `+try-failover` follows, it is the epoch of that attempt.
   */
  epoch: number | null;
  odown: boolean;
  attempt: FailoverAttempt | null;
}

export const INITIAL_SENTINEL_FAILOVER_PROGRESS: SentinelFailoverProgress = {
  epoch: null,
  odown: false,
  attempt: null,
};

/** A failover whose leader has been elected and has selected the replica to promote. */
export interface FailoverWithSelectedReplica {
  leader: NodeId;
  epoch: number;
  forced: boolean;
  from: SentinelEventAddress;
  selectedReplica: SentinelEventAddress;
}

/**
 * Returns a Sentinel's failover progress updated with one event.
 *
 * `sentinelStartFailover` publishes `+new-epoch` immediately before `+try-failover`. The epoch at that point
 * is therefore the attempt's epoch, even if votes for other Sentinels raise it later.
 */
export function applySentinelEvent(
  progress: SentinelFailoverProgress,
  master: string,
  event: SentinelEvent,
): SentinelFailoverProgress {
  if (event.kind === "epoch") return { ...progress, epoch: event.epoch };
  if (event.kind === "switch-master")
    return event.name === master
      ? { ...INITIAL_SENTINEL_FAILOVER_PROGRESS, epoch: progress.epoch }
      : progress;
  if (event.kind !== "instance" || event.master.name !== master) return progress;
  const { attempt } = progress;
  switch (event.channel) {
    case "+odown":
    case "-odown":
      return { ...progress, odown: event.channel === "+odown" };
    case "+try-failover":
      return { ...progress, attempt: createAttempt(progress, event.address) };
    case "+elected-leader":
      return { ...progress, attempt: attempt && { ...attempt, elected: true } };
    case "+selected-slave":
      return { ...progress, attempt: attempt && { ...attempt, selectedReplica: event.address } };
    default:
      return ATTEMPT_END_EVENTS.test(event.channel) ? { ...progress, attempt: null } : progress;
  }
}

/**
 * Events that end an attempt: the Sentinel saw the promotion and now announces it itself, aborted, or adopted
 * another Sentinel's configuration.
 */
const ATTEMPT_END_EVENTS = /^(\+promoted-slave|\+failover-end.*|-failover-abort-.*|\+config-update-from)$/;

function createAttempt(
  { epoch, odown }: SentinelFailoverProgress,
  from: SentinelEventAddress,
): FailoverAttempt | null {
  return epoch === null ? null : { epoch, from, forced: !odown, elected: false, selectedReplica: null };
}

/**
 * Returns the failover that a Sentinel has decided, or null unless its election, epoch and selected replica
 * are all known.
 */
export function getFailoverWithSelectedReplica(
  leader: NodeId,
  { attempt }: SentinelFailoverProgress,
): FailoverWithSelectedReplica | null {
  if (attempt === null || !attempt.elected || attempt.selectedReplica === null) return null;
  const { epoch, forced, from, selectedReplica } = attempt;
  return { leader, epoch, forced, from, selectedReplica };
}
