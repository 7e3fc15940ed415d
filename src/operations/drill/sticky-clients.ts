import { setMaxListeners } from "node:events";
import type { RedisConnection } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { RedisNode } from "../../topology/model.ts";
import { connectNode, type Context } from "../context.ts";
import { writeWithServerTime, type AcceptedWrite } from "./role-timeline.ts";

/** Between two writes of one client: ms. */
const WRITE_INTERVAL_MS = 5;
/** While the node takes none, one client goes on at that pace, which is enough to see it begin again, and the others rest so long: ms. */
const BACKOFF_MS = 50;
/** A frozen server answers when it wakes, and a client without a time limit waits for that: ms. */
const WRITE_TIMEOUT_MS = 600_000;
const CONNECT_TIMEOUT_MS = 300;

/**
 * Clients that write to one node, keep their connections and ask nobody who is master: a pool behind a fixed address, a
 * script, a driver without Sentinel. Whatever a replaced master still takes, it takes from them.
 */
export class StickyClients {
  readonly accepted: AcceptedWrite[] = [];

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
    private readonly key: string,
    private readonly count: number,
  ) {}

  /** Writes until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    setMaxListeners(0, signal); // one a client, which is no leak
    await Promise.all(
      Array.from({ length: this.count }, (_, i) =>
        this.runOne(signal, i === 0 ? WRITE_INTERVAL_MS : BACKOFF_MS),
      ),
    );
  }

  private async runOne(signal: AbortSignal, backoffMs: number): Promise<void> {
    const { ctx, key, node } = this;
    let redis: RedisConnection | null = null;
    const closeConnection = () => redis?.close();
    signal.addEventListener("abort", closeConnection);
    while (!signal.aborted) {
      let pauseMs = WRITE_INTERVAL_MS;
      try {
        redis ??= await connectNode(ctx, node, CONNECT_TIMEOUT_MS);
        this.accepted.push(await writeWithServerTime(ctx.clock, redis, key, node.id, WRITE_TIMEOUT_MS));
      } catch (error) {
        pauseMs = backoffMs;
        // Refused by a replica or behind a fence it stays where it is; only the server ends its connection.
        if (!(error instanceof RedisError && error.reply !== null)) {
          redis?.close();
          redis = null;
        }
      }
      await ctx.clock.sleep(pauseMs, signal);
    }
    signal.removeEventListener("abort", closeConnection);
    redis?.close();
  }
}
