import type { RedisConnection } from "../../redis/client.ts";
import { parseEvent, type SentinelEvent } from "../../redis/events.ts";
import type { NodeId, SentinelNode, Topology } from "../../topology/model.ts";
import { ASK_DEADLINE_MS, askNode, connectNode, type Context } from "../context.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { explain } from "../../errors.ts";

/** One event as one Sentinel told it. */
export interface HeardEvent {
  sentinel: NodeId;
  /** Monotonic ms. */
  at: number;
  event: SentinelEvent;
}

/** The id under which each Sentinel votes → its name. It is not the run id that its INFO shows. */
export async function votersOf(ctx: Context): Promise<Map<string, NodeId>> {
  const asked = await Promise.allSettled(
    ctx.topology.sentinel.nodes.map(async (node): Promise<[string, NodeId]> => {
      const id = await askNode(ctx, node, "SENTINEL", "MYID");
      return [String(id), node.id];
    }),
  );
  return new Map(asked.flatMap((each) => (each.status === "fulfilled" ? [each.value] : [])));
}

/** A Sentinel may watch other masters, too: true unless the event is about one of those. */
export function isAboutUs({ name }: Topology, event: SentinelEvent): boolean {
  if (event.kind === "switch-master") return event.name === name;
  return event.kind !== "instance" || event.master.name === name;
}

/** Listens to one Sentinel on a connection of its own. Throws RedisError when it cannot be subscribed to. */
export async function listen(
  ctx: Context,
  node: SentinelNode,
  onEvent: (heard: HeardEvent) => void,
): Promise<RedisConnection> {
  const redis = await connectNode(ctx, node, ASK_DEADLINE_MS);
  try {
    await redis.psubscribe("*", (message, channel) => {
      onEvent({ sentinel: node.id, at: ctx.clock.monotonic(), event: parseEvent(channel, message) });
    });
    return redis;
  } catch (error) {
    redis.close();
    throw error;
  }
}

/** The notifications that a subscriber gets. */
export interface SentinelListener {
  event(heard: HeardEvent): void;
  /** It is subscribed, also after each `lost`. */
  opened?(): Promise<void>;
  /** Nothing can be heard until `opened`. What is told then does not continue what was told before. */
  lost?(reason: string): void;
}

/** A subscription to everything that one Sentinel says. A restart of the Sentinel ends it; it can be made again. */
export class SentinelSubscription {
  private redis: RedisConnection | null = null;
  /** Of the process that the last look found. */
  private runId: string | null = null;
  private opening = false;
  private lost = false;
  private closed = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: SentinelNode,
    private readonly listener: SentinelListener,
  ) {}

  /** Subscribes, unless it is subscribed. Never throws for a Sentinel that cannot be heard: `lost` tells why. */
  async open(): Promise<void> {
    if (this.opening || this.redis !== null) return;
    this.opening = true;
    try {
      this.keep(await listen(this.ctx, this.node, (heard) => this.listener.event(heard)));
    } catch (error) {
      return this.lose(explain(error));
    } finally {
      this.opening = false;
    }
    if (this.redis !== null) await this.listener.opened?.();
  }

  /** Subscribes once a look has found it to be ours: another cluster may answer at the address of one that is down. */
  follow({ sentinels }: Snapshot): void {
    const seen = sentinels.find(({ node, up }) => up && node === this.node.id);
    if (seen === undefined) return;
    // A Sentinel that ended with its machine has not closed the connection, on which nothing is said any more. The next look makes another.
    if (seen.runId !== this.runId) this.redis?.close();
    this.runId = seen.runId;
    void this.open();
  }

  /** Stays subscribed until `signal` aborts: what has ended is made again after `retryMs`. Throws what `opened` throws. */
  async run(signal: AbortSignal, retryMs: number): Promise<void> {
    try {
      while (!signal.aborted) {
        await this.open();
        await this.end(signal);
        await this.ctx.clock.sleep(retryMs, signal);
      }
    } finally {
      this.close();
    }
  }

  close(): void {
    this.closed = true;
    this.redis?.close();
  }

  private keep(redis: RedisConnection): void {
    if (this.closed) return redis.close();
    this.redis = redis;
    this.lost = false;
    redis.onClose(() => {
      this.redis = null;
      this.lose("the connection was closed");
    });
  }

  private lose(reason: string): void {
    if (!this.lost && !this.closed) this.listener.lost?.(reason);
    this.lost = true;
  }

  private end(signal: AbortSignal): Promise<void> {
    const { redis } = this;
    if (redis === null || signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const ended = () => {
        signal.removeEventListener("abort", ended);
        resolve();
      };
      signal.addEventListener("abort", ended);
      redis.onClose(ended);
    });
  }
}
