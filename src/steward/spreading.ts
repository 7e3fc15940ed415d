import { getMinDownAfterMs } from "../topology/failover-profiles.ts";
import { getRequiredFailoverVotes } from "../cluster/replaceable.ts";
import { findNodeByAddress, type NodeId, type RedisNode, type Topology } from "../topology/model.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { DecidedFailover } from "./election.ts";

/** The answer of one Sentinel while the chosen replica was being promoted. */
export interface SentinelFailoverReply {
  node: NodeId;
  /** The id under which it votes, which is not the run id of its INFO. */
  id: string;
  flags: readonly string[];
  /** config-epoch of the master's entry. */
  epoch: number | null;
  downAfterMs: number | null;
  quorum: number | null;
  /** Null when it cannot tell (Redis 6.2): then it is the stock one. */
  pingMs: number | null;
}

export interface PropagationInput {
  /** Why nothing may be done now, as a clause, or null. */
  blockedReason: string | null;
  /** Since we heard of the choice: ms, monotonic. */
  ageMs: number;
  /** Those that answered. */
  replies: readonly SentinelFailoverReply[];
  /** The last look, which may be from before the failover. */
  lastSnapshot: Snapshot | null;
}

export type PropagationDecision =
  | { action: "spread"; id: string; promoted: RedisNode; others: RedisNode[] }
  | { action: "skip"; reason: string };

/** A promotion takes a few of Sentinel's ticks; whoever learns of it later than this was frozen, or it failed: ms. */
export const PROMOTION_TIMEOUT_MS = 3_000;

/** sentinel_ping_period where nobody can change it: ms. */
const DEFAULT_PING_PERIOD_MS = 1000;

/** Judges whether the steward carries a Sentinel's own decision to the others. In every doubt it is left alone. */
export function decidePropagation(
  topology: Topology,
  decided: DecidedFailover,
  facts: PropagationInput,
): PropagationDecision {
  const { replies, lastSnapshot } = facts;
  const reason =
    findSupervisorBlocker(topology, facts) ??
    findSentinelBlocker(topology, decided, replies) ??
    findUnsafeDownAfter(replies);
  if (reason !== null) return { action: "skip", reason };
  const id = replies.find((each) => each.node === decided.leader)?.id;
  const promoted = findNodeByAddress(topology, decided.selectedReplica.host, decided.selectedReplica.port);
  if (id === undefined || promoted?.kind !== "redis")
    return { action: "skip", reason: "the chosen replica is no node of this cluster" };
  if (lastSnapshot === null) return { action: "skip", reason: "the steward has not looked around yet" };
  return {
    action: "spread",
    id,
    promoted,
    others: listReplicasToReconfigure(topology, decided, promoted, lastSnapshot),
  };
}

function findSupervisorBlocker(
  topology: Topology,
  { blockedReason, ageMs }: PropagationInput,
): string | null {
  if (!topology.failover.spread) return "spreadDecision is off";
  if (blockedReason !== null) return blockedReason;
  return ageMs > PROMOTION_TIMEOUT_MS ? "we were frozen, or the promotion took too long" : null;
}

/** Whether they could elect a leader. */
export function hasEnoughSentinelReplies(
  topology: Topology,
  replies: readonly SentinelFailoverReply[],
): boolean {
  const answering = replies.map(({ quorum }) => ({ up: true, quorum }));
  return replies.length >= getRequiredFailoverVotes(topology, answering);
}

function findSentinelBlocker(
  topology: Topology,
  decided: DecidedFailover,
  replies: readonly SentinelFailoverReply[],
): string | null {
  if (!hasEnoughSentinelReplies(topology, replies)) return `only ${replies.length} Sentinels answer`;
  const leader = replies.find((each) => each.node === decided.leader);
  if (leader === undefined) return `${decided.leader}, which leads it, does not answer`;
  if (!leader.flags.includes("failover_in_progress")) return `${decided.leader} leads no failover any more`;
  const later = replies.find((each) => (each.epoch ?? Infinity) >= decided.epoch);
  return later === undefined ? null : `${later.node} is at epoch ${later.epoch ?? "unknown"} already`;
}

/** Rule A on what is in force: otherwise a Sentinel that is told early takes the new master for down. */
function findUnsafeDownAfter(replies: readonly SentinelFailoverReply[]): string | null {
  const tooShort = replies.find(
    ({ downAfterMs, pingMs }) => (downAfterMs ?? 0) < getMinDownAfterMs(pingMs ?? DEFAULT_PING_PERIOD_MS),
  );
  return tooShort === undefined
    ? null
    : `the down-after of ${tooShort.node} is too short for its ping period`;
}

/** Every replica that was up, but for the old master and the new one. */
function listReplicasToReconfigure(
  topology: Topology,
  { from }: DecidedFailover,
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
