import type { RedisConnection } from "../../redis/client.ts";
import { parseSentinelEvent, type SentinelEvent } from "../../redis/events.ts";
import type { NodeId, SentinelNode, Topology } from "../../topology/model.ts";
import { QUERY_TIMEOUT_MS, queryNode, connectNode, type Context } from "../context.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError } from "../../errors.ts";

/** One event as one Sentinel told it. */
export interface ReceivedSentinelEvent {
  sentinel: NodeId;
  /** Monotonic ms. */
  at: number;
  event: SentinelEvent;
}

/** The id under which each Sentinel votes → its name. It is not the run id that its INFO shows. */
export async function fetchSentinelVoterIds(ctx: Context): Promise<Map<string, NodeId>> {
  const results = await Promise.allSettled(
    ctx.topology.sentinel.nodes.map(async (node): Promise<[string, NodeId]> => {
      const id = await queryNode(ctx, node, "SENTINEL", "MYID");
      return [String(id), node.id];
    }),
  );
  return new Map(results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])));
}

/** A Sentinel may watch other masters, too: true unless the event is about one of those. */
export function isEventForCluster({ name }: Topology, event: SentinelEvent): boolean {
  if (event.kind === "switch-master") return event.name === name;
  return event.kind !== "instance" || event.master.name === name;
}

/** Listens to one Sentinel on a connection of its own. Throws RedisError when it cannot be subscribed to. */
export async function subscribeToSentinel(
  ctx: Context,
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

/** The notifications that a subscriber gets. */
export interface SentinelListener {
  onEvent(received: ReceivedSentinelEvent): void;
  /** It is subscribed, also after each `lost`. */
  onSubscribed?(): Promise<void>;
  /** Nothing can be heard until `opened`. What is told then does not continue what was told before. */
  onLost?(reason: string): void;
}

/** A subscription to everything that one Sentinel says. A restart of the Sentinel ends it; it can be made again. */
export class SentinelSubscription {
  private redis: RedisConnection | null = null;
  /** Of the process that the last look found. */
  private runId: string | null = null;
  private isOpening = false;
  private isLost = false;
  private isClosed = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: SentinelNode,
    private readonly listener: SentinelListener,
  ) {}

  /** Subscribes, unless it is subscribed. Never throws for a Sentinel that cannot be heard: `lost` tells why. */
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

  /** Subscribes once a look has found it to be ours: another cluster may answer at the address of one that is down. */
  updateFromSnapshot({ sentinels }: Snapshot): void {
    const status = sentinels.find(({ node, up }) => up && node === this.node.id);
    if (status === undefined) return;
    // A Sentinel that ended with its machine has not closed the connection, on which nothing is said any more. The next look makes another.
    if (status.runId !== this.runId) this.redis?.close();
    this.runId = status.runId;
    void this.open();
  }

  /** Stays subscribed until `signal` aborts: what has ended is made again after `retryMs`. Throws what `opened` throws. */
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
