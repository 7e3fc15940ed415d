import { MAX_TIMER_MS } from "../clock.ts";
import { connect, type ConnectOptions, type RedisConnection } from "./client.ts";
import { RedisError } from "./redis-error.ts";

/** Enough for one that has come back to life: ms. */
const UNRESPONSIVE_TIMEOUT_MS = 150;
const FULL_TIMEOUT_INTERVAL_MS = 10_000;

/**
 * Connections kept open between looks, one an address, for whoever looks every second: opening seven of them each
 * time was most of what the steward cost.
 *
 * A connection is forgotten as soon as it ends or is dropped; the next one to ask gets a new one.
 */
export class ConnectionPool {
  private readonly connections = new Map<string, RedisConnection>();
  /** Connections that still owe an answer, and when their node is given its full time again: monotonic ms. */
  private readonly unresponsive = new Map<string, { connection: RedisConnection; fullTimeoutAt: number }>();
  private isClosed = false;

  /** `onEnd` is told of every kept connection that ends by itself: a hint that its process may have ended. */
  constructor(private readonly onConnectionLost: (host: string, port: number) => void = () => {}) {}

  /** The kept connection to this address, or a new one. `reused` tells which: a reused one may be stale. */
  async get(options: ConnectOptions): Promise<{ connection: RedisConnection; reused: boolean }> {
    const key = `${options.host} ${options.port}`;
    const pooled = this.connections.get(key);
    if (pooled !== undefined) return { connection: pooled, reused: true };
    const connection = await connect(options);
    if (this.isClosed) {
      connection.close();
      throw new RedisError("closed", key, "nobody asks any more");
    }
    // When clients take too much memory (maxmemory-clients) others end first. Before Redis 7 it is unknown, and not needed.
    connection.call("CLIENT", "NO-EVICT", "ON").catch(() => {});
    this.connections.set(key, connection);
    connection.onClose(() => {
      const wasPooled = this.connections.get(key) === connection && this.connections.delete(key);
      const wasUnresponsive =
        this.unresponsive.get(key)?.connection === connection && this.unresponsive.delete(key);
      if (!wasPooled && !wasUnresponsive) return; // dropped by us
      this.onConnectionLost(options.host, options.port);
    });
    return { connection, reused: false };
  }

  /**
   * How long to wait for this address: less while it owes an answer, for one process answers in turn. Otherwise each look
   * at a cluster with a frozen node would take as long as patience lasts, and so would all that waits for a look.
   */
  getTimeoutMs(host: string, port: number, timeoutMs: number): number {
    const overdue = this.unresponsive.get(`${host} ${port}`);
    if (overdue === undefined) return timeoutMs;
    if (performance.now() < overdue.fullTimeoutAt) return Math.min(timeoutMs, UNRESPONSIVE_TIMEOUT_MS);
    // The connection itself may be what is broken: a firewall forgets those that it finds idle.
    overdue.fullTimeoutAt = performance.now() + FULL_TIMEOUT_INTERVAL_MS;
    return timeoutMs;
  }

  /** Asks no more over a connection that did not answer in time, and hears when it does. */
  markUnresponsive(connection: RedisConnection): void {
    const key = `${connection.host} ${connection.port}`;
    if (this.connections.get(key) === connection) this.connections.delete(key);
    if (this.unresponsive.has(key)) return connection.close();
    this.unresponsive.set(key, { connection, fullTimeoutAt: performance.now() + FULL_TIMEOUT_INTERVAL_MS });
    const onReply = () => this.drop(connection);
    connection.callWithTimeout(MAX_TIMER_MS, "PING").then(onReply, () => {}); // its end is told to `onEnd`
  }

  /** Ends a connection that did not answer as it should. */
  drop(connection: RedisConnection): void {
    const key = `${connection.host} ${connection.port}`;
    if (this.connections.get(key) === connection) this.connections.delete(key);
    if (this.unresponsive.get(key)?.connection === connection) this.unresponsive.delete(key);
    connection.close();
  }

  /** For good: a question that is under way would open a connection which nobody closes. */
  close(): void {
    this.isClosed = true;
    const overdue = [...this.unresponsive.values()].map(({ connection }) => connection);
    const all = [...this.connections.values(), ...overdue];
    this.connections.clear();
    this.unresponsive.clear();
    for (const connection of all) connection.close();
  }
}
