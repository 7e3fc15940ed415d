import { getActiveOperation } from "../../../cluster/cluster-view.ts";
import { getActiveFailoverPause, describeFailoverPause } from "../../../cluster/failover/failover-pause.ts";
import { pollUntil } from "../../../base/clock.ts";
import type { RunningOperationStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { describeError } from "../../../base/errors.ts";
import { requireNode, withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import {
  RolePoller,
  FAILOVER_COMMAND_TIMEOUT_MS,
  propagateFailover,
} from "../promotion/propagate-failover.ts";
import type { ReceivedSentinelEvent } from "../../../engine/sentinel-subscription.ts";
import { parseSentinelMaster, parseSentinelPeriods } from "../../../redis/sentinel-replies.ts";
import { findNodeByAddress, type NodeId, type SentinelNode } from "../../../config/topology.ts";
import {
  getFailoverWithSelectedReplica,
  applySentinelEvent,
  INITIAL_SENTINEL_FAILOVER_PROGRESS,
  type FailoverWithSelectedReplica,
  type SentinelFailoverProgress,
  hasEnoughSentinelReplies,
  decideFailoverPropagation,
  PROMOTION_TIMEOUT_MS,
  type SentinelViewDuringPromotion,
} from "./propagation-decision.ts";
import { FAILOVER_PAUSE_RECORD } from "../../../state/state-records.ts";

/**
 * A failover that no Vedette operation requested and that the supervisor propagated. Durations are in ms
 * since the leader selected the replica.
 */
export interface PropagatedFailover {
  leader: NodeId;
  from: NodeId | null;
  to: NodeId;
  epoch: number;
  durationsMs: { promoted: number; propagated: number };
  /** False if the other Sentinels had to learn the new master from the leader. */
  isAccepted: boolean;
}

export interface FailoverPropagatorEvents {
  getLastSnapshot(): Snapshot | null;
  /** Returns true while a failover that the supervisor itself requested is in progress. */
  isRequestingFailover(): boolean;
  /** Selects the failovers to propagate. If omitted, all are considered. */
  shouldPropagate?(decided: FailoverWithSelectedReplica): boolean;
  /** Called right before propagation. From then on, an observation may show the new master. */
  onPropagating(to: NodeId, epoch: number): void;
  onPropagated(result: PropagatedFailover): void;
}

/**
 * Follows each Sentinel's events and, once an elected leader's replica is promoted, propagates the decision
 * to the other Sentinels and replicas. The leader would notice the promotion only at its next INFO poll, up
 * to 1 s later.
 */
export class FailoverPropagator {
  private readonly progress = new Map<NodeId, SentinelFailoverProgress>();
  /** The attempts already handled, keyed by leader and epoch. */
  private readonly handled = new Set<string>();

  constructor(
    private readonly ctx: ObservingContext,
    private readonly events: FailoverPropagatorEvents,
  ) {}

  onEvent({ sentinel, event }: ReceivedSentinelEvent): void {
    const progress = applySentinelEvent(
      this.progress.get(sentinel) ?? INITIAL_SENTINEL_FAILOVER_PROGRESS,
      this.ctx.topology.name,
      event,
    );
    this.progress.set(sentinel, progress);
    const decided = getFailoverWithSelectedReplica(sentinel, progress);
    if (decided === null || this.handled.has(getAttemptKey(decided))) return;
    this.handled.add(getAttemptKey(decided));
    if (this.events.shouldPropagate?.(decided) !== false) void this.propagate(decided);
  }

  resetProgress(sentinel: NodeId): void {
    this.progress.delete(sentinel);
  }

  /**
   * Propagates a failover, under the repair lease if no operation is active. Runs in the background, so it
   * logs errors and never rejects.
   */
  private async propagate(decided: FailoverWithSelectedReplica): Promise<void> {
    let skipReason: string | null = null;
    try {
      const operation = getActiveOperation(await this.ctx.runtime.store.getOperation());
      const name = `propagation of failover ${decided.epoch}`;
      const lease =
        operation === null ? await this.ctx.runtime.stateDirectory.acquireLease(name, "repair") : null;
      try {
        skipReason = await this.tryPropagate(decided, operation);
      } finally {
        await lease?.release();
      }
    } catch (error) {
      skipReason = describeError(error);
    }
    if (skipReason === null) return;
    this.ctx.report(
      `not propagating the failover at epoch ${decided.epoch}; its leader ${decided.leader} will notify the other nodes: ${skipReason}`,
    );
  }

  private async findBlockedReason(operation: RunningOperationStatus | null): Promise<string | null> {
    if (operation !== null && operation.kind !== "drill") return `\`${operation.name}\` is in progress`;
    const now = this.ctx.clock.now();
    const pause = getActiveFailoverPause(await this.ctx.runtime.store.read(FAILOVER_PAUSE_RECORD), now);
    return pause === null ? null : describeFailoverPause(pause, now);
  }

  /** Waits for the promotion and propagates it. Returns null on success, or else the reason for skipping. */
  private async tryPropagate(
    decided: FailoverWithSelectedReplica,
    operation: RunningOperationStatus | null,
  ): Promise<string | null> {
    const { ctx } = this;
    // An operation propagates the failover that it requests, and so does the supervisor during a drill. A pod
    // that a drill terminates does not.
    const isOwnedByOperation =
      operation !== null && (operation.kind !== "drill" || this.events.isRequestingFailover());
    if (decided.forced && isOwnedByOperation) return `\`${operation.name}\` requested this failover`;
    const receivedAt = ctx.clock.monotonic();
    const elapsedMs = () => Math.round(ctx.clock.monotonic() - receivedAt);
    const [replies, promoted] = await Promise.all([
      this.querySentinels(decided),
      this.waitForPromotion(decided),
    ]);
    if (!promoted) return "the leader already announced the promotion, or no replica was promoted";
    const promotedMs = elapsedMs();
    // Drills fail the master to test the cluster's response, which includes propagation.
    const blockedReason = await this.findBlockedReason(operation);
    const lastSnapshot = this.events.getLastSnapshot();
    const decision = decideFailoverPropagation(ctx.topology, decided, {
      blockedReason,
      ageMs: elapsedMs(),
      replies,
      lastSnapshot,
    });
    if (decision.action === "skip") return decision.reason;
    const leader = requireNode(ctx.topology, decided.leader);
    const { id, promoted: to, others } = decision;
    this.events.onPropagating(to.id, decided.epoch);
    const isAccepted = await propagateFailover(ctx, {
      leader,
      leaderRunId: id,
      epoch: decided.epoch,
      promoted: to,
      otherReplicas: others,
    });
    const from = findNodeByAddress(ctx.topology, decided.from.host, decided.from.port)?.id ?? null;
    const durationsMs = { promoted: promotedMs, propagated: elapsedMs() };
    this.events.onPropagated({
      leader: leader.id,
      from,
      to: to.id,
      epoch: decided.epoch,
      durationsMs,
      isAccepted,
    });
    return null;
  }

  /**
   * Waits until the selected replica reports the master role. Returns false on timeout, or if the leader's
   * attempt ends first.
   */
  private async waitForPromotion(decided: FailoverWithSelectedReplica): Promise<boolean> {
    const { ctx } = this;
    const node = findNodeByAddress(ctx.topology, decided.selectedReplica.host, decided.selectedReplica.port);
    if (node?.kind !== "redis") return false;
    const watch = new RolePoller(ctx, node);
    const isAttemptCurrent = () => {
      const current = getFailoverWithSelectedReplica(
        decided.leader,
        this.progress.get(decided.leader) ?? INITIAL_SENTINEL_FAILOVER_PROGRESS,
      );
      return current !== null && getAttemptKey(current) === getAttemptKey(decided);
    };
    const controller = new AbortController();
    try {
      const isPromoted = async () => {
        if (!isAttemptCurrent()) controller.abort();
        return !controller.signal.aborted && (await watch.isMaster());
      };
      const options = {
        timeoutMs: PROMOTION_TIMEOUT_MS,
        intervalMs: 5,
        clock: ctx.clock,
        signal: controller.signal,
      };
      return (await pollUntil(isPromoted, options)) === true && isAttemptCurrent();
    } finally {
      watch.close();
    }
  }

  /**
   * Queries all Sentinels and resolves once the leader and a majority have replied. Later replies are
   * appended to the returned array.
   *
   * A failed host takes a Sentinel down with the master, and waiting for that Sentinel would cost as much
   * time as propagation saves.
   */
  private querySentinels({ leader }: FailoverWithSelectedReplica): Promise<SentinelViewDuringPromotion[]> {
    const { topology } = this.ctx;
    const replies: SentinelViewDuringPromotion[] = [];
    return new Promise((resolve) => {
      const queries = topology.sentinel.nodes.map(async (node) => {
        replies.push(await this.querySentinel(node));
        if (hasEnoughSentinelReplies(topology, replies) && replies.some((each) => each.node === leader))
          resolve(replies);
      });
      void Promise.allSettled(queries).then(() => resolve(replies));
    });
  }

  private async querySentinel(node: SentinelNode): Promise<SentinelViewDuringPromotion> {
    const { name } = this.ctx.topology;
    const [id, entry, debug] = await withNodeConnection(
      this.ctx,
      node,
      (redis) =>
        redis.callPipelined([
          ["SENTINEL", "MYID"],
          ["SENTINEL", "MASTER", name],
          ["SENTINEL", "DEBUG"],
        ]),
      FAILOVER_COMMAND_TIMEOUT_MS,
    );
    const master = parseSentinelMaster(entry);
    return {
      node: node.id,
      id: String(id),
      flags: master?.flags ?? [],
      epoch: master?.configEpoch ?? null,
      downAfterMs: master?.downAfterMs ?? null,
      quorum: master?.quorum ?? null,
      pingMs: parseSentinelPeriods(debug)?.ping ?? null,
    };
  }
}

function getAttemptKey({ leader, epoch }: FailoverWithSelectedReplica): string {
  return `${leader} ${epoch}`;
}
