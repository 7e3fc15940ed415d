import type { RedisConnection } from "../redis/connection.ts";
import { parseSentinelEvent, type SentinelEvent } from "../redis/sentinel-events.ts";
import type { NodeId, SentinelNode, Topology } from "../config/topology.ts";
import { QUERY_TIMEOUT_MS, queryNode, connectNode, type Context, type ObservingContext } from "./context.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../base/errors.ts";

/** An event received from a specific Sentinel. */
export interface ReceivedSentinelEvent {
  sentinel: NodeId;
  /** Time of receipt, in ms on the monotonic clock. */
  at: number;
  event: SentinelEvent;
}

/**
 * Returns a map from the ID that each reachable Sentinel votes with (`SENTINEL MYID`) to its name. That ID
 * differs from the run ID in `INFO`.
 */
export async function fetchSentinelVoterIds(ctx: Context): Promise<Map<string, NodeId>> {
  const results = await Promise.allSettled(
    ctx.topology.sentinel.nodes.map(async (node): Promise<[string, NodeId]> => {
      const id = await queryNode(ctx, node, "SENTINEL", "MYID");
      return [String(id), node.id];
    }),
  );
  return new Map(results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])));
}

/** Returns false if the event concerns a different master name. A Sentinel may monitor several masters. */
export function isEventForCluster({ name }: Topology, event: SentinelEvent): boolean {
  if (event.kind === "switch-master") return event.name === name;
  return event.kind !== "instance" || event.master.name === name;
}

/**
 * Subscribes to all events of a Sentinel on a dedicated connection.
 * @throws {RedisError} if connecting or subscribing fails
 */
export async function subscribeToSentinel(
  ctx: ObservingContext,
  node: SentinelNode,
  onEvent: (received: ReceivedSentinelEvent) => void,
): Promise<RedisConnection> {
  const redis = await connectNode(ctx, node, QUERY_TIMEOUT_MS);
  try {
    await redis.psubscribe("*", (message, channel) => {
      onEvent({ sentinel: node.id, at: ctx.clock.monotonic(), event: parseSentinelEvent(channel, message) });
    });
    return redis;
  } catch (error) {
    redis.close();
    throw error;
  }
}

/** The callbacks of a `SentinelSubscription`. */
export interface SentinelSubscriptionCallbacks {
  onEvent(received: ReceivedSentinelEvent): void;
  /** Called when the subscription is established, including after each disconnect. */
  onSubscribed?(): Promise<void>;
  /**
   * Called when the subscription is lost or cannot be established. Events published before it is restored are
   * not delivered.
   */
  onLost?(reason: string): void;
}

/**
 * A subscription to all events of one Sentinel. It closes when the Sentinel restarts, and can then be
 * reopened.
 */
export class SentinelSubscription {
  private redis: RedisConnection | null = null;
  /** Run ID of the Sentinel process in the latest observation. */
  private runId: string | null = null;
  private isOpening = false;
  private isLost = false;
  private isClosed = false;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly node: SentinelNode,
    private readonly listener: SentinelSubscriptionCallbacks,
  ) {}

  /**
   * Subscribes unless already subscribed. If the Sentinel is unreachable, reports the reason to
   * `SentinelSubscriptionCallbacks.onLost` instead of throwing.
   */
  async open(): Promise<void> {
    if (this.isOpening || this.redis !== null) return;
    this.isOpening = true;
    try {
      this.attachConnection(
        await subscribeToSentinel(this.ctx, this.node, (received) => this.listener.onEvent(received)),
      );
    } catch (error) {
      return this.reportLost(describeError(error));
    } finally {
      this.isOpening = false;
    }
    if (this.redis !== null) await this.listener.onSubscribed?.();
  }

  /**
   * Subscribes once a snapshot confirms that the Sentinel is up and belongs to this cluster. While a Sentinel
   * is down, another cluster may be using its address.
   */
  updateFromSnapshot({ sentinels }: Snapshot): void {
    const status = sentinels.find(({ node, up }) => up && node === this.node.id);
    if (status === undefined) return;
    // If the Sentinel's host crashed, the connection stays open but receives nothing. Close it; the next
    // observation reconnects.
    if (status.runId !== this.runId) this.redis?.close();
    this.runId = status.runId;
    void this.open();
  }

  /**
   * Stays subscribed until `signal` aborts, and resubscribes `retryMs` after a disconnect. Propagates errors
   * thrown by `SentinelSubscriptionCallbacks.onSubscribed`.
   */
  async run(signal: AbortSignal, retryMs: number): Promise<void> {
    try {
      while (!signal.aborted) {
        await this.open();
        await this.waitForDisconnect(signal);
        await this.ctx.clock.sleep(retryMs, signal);
      }
    } finally {
      this.close();
    }
  }

  close(): void {
    this.isClosed = true;
    this.redis?.close();
  }

  private attachConnection(redis: RedisConnection): void {
    if (this.isClosed) return redis.close();
    this.redis = redis;
    this.isLost = false;
    redis.onClose(() => {
      this.redis = null;
      this.reportLost("the connection was closed");
    });
  }

  private reportLost(reason: string): void {
    if (!this.isLost && !this.isClosed) this.listener.onLost?.(reason);
    this.isLost = true;
  }

  private waitForDisconnect(signal: AbortSignal): Promise<void> {
    const { redis } = this;
    if (redis === null || signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const onDone = () => {
        signal.removeEventListener("abort", onDone);
        resolve();
      };
      signal.addEventListener("abort", onDone);
      redis.onClose(onDone);
    });
  }
}
