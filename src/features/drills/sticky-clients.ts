import { setMaxListeners } from "node:events";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { RedisNode } from "../../config/topology.ts";
import { connectNode, type Context } from "../../engine/context.ts";
import { writeWithServerTime, type AcceptedWrite } from "./role-timeline.ts";

/** The interval between two writes of one client, in ms. */
const WRITE_INTERVAL_MS = 5;
/**
 * The retry interval while the node rejects writes, in ms. One client keeps the normal interval, which is
 * enough to detect when the node accepts writes again.
 */
const BACKOFF_MS = 50;
/**
 * The write timeout, in ms. It is long, to simulate a client without a timeout that waits for a frozen server
 * to resume.
 */
const WRITE_TIMEOUT_MS = 600_000;
const CONNECT_TIMEOUT_MS = 300;

/**
 * Simulates clients that keep writing to one node without querying Sentinel, such as a pool with a fixed
 * address, a script, or a driver without Sentinel support.
 *
 * These clients reveal any writes that a replaced master still accepts.
 */
export class FixedAddressWriters {
  readonly accepted: AcceptedWrite[] = [];

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
    private readonly key: string,
    private readonly count: number,
  ) {}

  /** Runs all clients until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    setMaxListeners(0, signal); // Each client adds one listener, so the leak warning does not apply.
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
        redis ??= await connectNode(ctx, node, stretchTimeout(CONNECT_TIMEOUT_MS));
        this.accepted.push(await writeWithServerTime(ctx.clock, redis, key, node.id, WRITE_TIMEOUT_MS));
      } catch (error) {
        pauseMs = backoffMs;
        // Keep the connection after an error reply from a replica or a fenced master. Reconnect only after a
        // connection failure.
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
