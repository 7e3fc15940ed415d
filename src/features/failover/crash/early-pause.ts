import { setImmediate } from "node:timers/promises";
import { describeError } from "../../../base/errors.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { findNodeByAddress, type NodeId } from "../../../config/topology.ts";
import type { ObservingContext } from "../../../engine/context.ts";
import { ErrorDeduplicator } from "../../../engine/supervisor-task.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { isEventForCluster, type ReceivedSentinelEvent } from "../../../engine/sentinel-subscription.ts";
import { getRetryDelayMs, WRITE_PAUSE_MS } from "../promotion/pending-demotion.ts";
import type { SplitBrainGuard } from "../split-brain-guard.ts";
import { decideEarlyPause } from "./early-pause-decision.ts";
import {
  applySentinelEvent,
  INITIAL_SENTINEL_FAILOVER_PROGRESS,
  type FailoverAttempt,
  type SentinelFailoverProgress,
} from "./propagation-decision.ts";

/**
 * Duration of the write pause during an election, in ms. An election normally takes one or two Sentinel ticks, but a
 * split vote is abandoned only after 10 s (`sentinelFailoverWaitStart`), so this pause ends by itself.
 */
const ELECTION_PAUSE_MS = 750;

/**
 * Pauses the writes of an unresponsive master before Sentinel chooses its successor; see `decideEarlyPause`. The
 * split-brain guard takes over after the promotion.
 *
 * Both use the same connection, because each pause closes all other connections and discards their unread commands.
 */
export class EarlyWritePause {
  private readonly progress = new Map<NodeId, SentinelFailoverProgress>();
  /** The pauses that have been sent, but not answered. */
  private readonly unanswered = new Set<{ node: NodeId }>();
  /** Settles when the commands so far have been sent. A release must not overtake a pause that is still connecting. */
  private sending: Promise<unknown> = Promise.resolve();
  private readonly errors = new ErrorDeduplicator((reason) => this.ctx.report(reason, { level: "error" }));

  constructor(
    private readonly ctx: ObservingContext,
    private readonly guard: Pick<SplitBrainGuard, "demotions" | "isDemoting">,
  ) {}

  onEvent({ sentinel, event }: ReceivedSentinelEvent): void {
    const { topology } = this.ctx;
    if (!isEventForCluster(topology, event)) return;
    const before = this.progress.get(sentinel) ?? INITIAL_SENTINEL_FAILOVER_PROGRESS;
    const after = applySentinelEvent(before, topology.name, event);
    this.progress.set(sentinel, after);
    const attempt = after.attempt ?? before.attempt;
    const node = attempt && findNodeByAddress(topology, attempt.from.host, attempt.from.port);
    if (attempt === null || node?.kind !== "redis") return;
    const others = [...this.progress].flatMap(([id, each]) => (id !== sentinel && each.attempt) || []);
    const decision = decideEarlyPause(event, attempt, others);
    if (decision === "pause for the election") void this.pause(node.id, sentinel, attempt, ELECTION_PAUSE_MS);
    if (decision === "pause for the promotion") void this.pause(node.id, sentinel, attempt, WRITE_PAUSE_MS);
    if (decision === "release") void this.release(node.id, sentinel);
  }

  /**
   * Withdraws a pause that a responding node has not received. It is stuck on a connection from before a network
   * partition, and TCP may deliver it minutes later. If the pause is still needed, it is sent again.
   */
  onSnapshot({ nodes }: Snapshot): void {
    for (const { node } of this.unanswered)
      if (nodes.some((each) => each.node === node && each.state === "up"))
        this.guard.demotions.get(node)?.withdraw();
  }

  /** Forgets a Sentinel's attempt, because its later events may be missed. A pause then expires. */
  resetProgress(sentinel: NodeId): void {
    this.progress.delete(sentinel);
  }

  close(): void {
    this.progress.clear();
  }

  /** Retries the pause until the node confirms it, or the attempt moves on. Never rejects. */
  private async pause(
    node: NodeId,
    sentinel: NodeId,
    attempt: FailoverAttempt,
    durationMs: number,
  ): Promise<void> {
    const { clock } = this.ctx;
    // The Sentinel's host may fail without closing the subscription.
    const deadline = clock.monotonic() + WRITE_PAUSE_MS;
    const isNeeded = () => {
      const current = this.progress.get(sentinel)?.attempt;
      const isSameStage = current?.epoch === attempt.epoch && current.elected === attempt.elected;
      return isSameStage && clock.monotonic() < deadline;
    };
    // A supervisor that was suspended receives the events of a finished failover all at once.
    await setImmediate();
    const request = { node };
    let shouldReport = attempt.elected;
    while (isNeeded()) {
      try {
        const demotion = this.guard.demotions.get(node);
        const sent = await this.sendInOrder(async () =>
          isNeeded() ? demotion?.pauseWrites(durationMs) : undefined,
        );
        if (sent === undefined) return;
        if (shouldReport)
          this.ctx.report(
            `${node}: pausing its writes because ${sentinel} is about to replace it as master (config epoch ${attempt.epoch})`,
            { level: "warn", node, epoch: attempt.epoch },
          );
        shouldReport = false;
        this.unanswered.add(request);
        return await sent.applied.finally(() => this.unanswered.delete(request));
      } catch (error) {
        // Redis errors are expected from a node that is down or hung.
        if (!(error instanceof RedisError))
          this.errors.reportOnce(`${node}: could not pause its writes; retrying: ${describeError(error)}`);
        await clock.sleep(getRetryDelayMs(error));
      }
    }
  }

  /** Ends the pause after an aborted failover. Never rejects, because the pause also expires. */
  private async release(node: NodeId, sentinel: NodeId): Promise<void> {
    try {
      const sent = await this.sendInOrder(async () =>
        this.guard.isDemoting(node) ? undefined : this.guard.demotions.get(node)?.resumeWrites(),
      );
      if (sent === undefined) return;
      this.ctx.report(`${node}: ending its write pause because ${sentinel} aborted the failover`, { node });
      await sent.applied;
    } catch {
      // The next observation reports an unreachable node.
    }
  }

  private sendInOrder<T>(send: () => Promise<T>): Promise<T> {
    const sent = this.sending.then(send);
    this.sending = sent.catch(() => {});
    return sent;
  }
}
