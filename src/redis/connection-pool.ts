import { MAX_TIMER_MS } from "../base/clock.ts";
import { connect, type ConnectOptions, type RedisConnection } from "./connection.ts";
import { RedisError } from "./redis-error.ts";

/** The reduced timeout for an unresponsive node, in ms. Long enough for a node that has recovered. */
const UNRESPONSIVE_TIMEOUT_MS = 150;
const FULL_TIMEOUT_INTERVAL_MS = 10_000;

/**
 * Keeps one open connection per address for callers that observe the cluster every second. Without it,
 * opening seven connections per observation would be most of the supervisor's cost.
 *
 * A connection leaves the pool when it closes or is dropped, and the next caller gets a new one.
 */
export class ConnectionPool {
  private readonly connections = new Map<string, RedisConnection>();
  /** Connections with an overdue reply, and when each node next gets the full timeout (monotonic ms). */
  private readonly unresponsive = new Map<string, { connection: RedisConnection; fullTimeoutAt: number }>();
  private isClosed = false;

  /**
   * @param onConnectionLost called when a pooled connection closes unexpectedly, which suggests that its
   *   server has exited
   */
  constructor(private readonly onConnectionLost: (host: string, port: number) => void = () => {}) {}

  /**
   * Returns the pooled connection to an address, or opens a new one. If `reused` is true, the connection may
   * be stale.
   */
  async get(options: ConnectOptions): Promise<{ connection: RedisConnection; reused: boolean }> {
    const key = `${options.host} ${options.port}`;
    const pooled = this.connections.get(key);
    if (pooled !== undefined) return { connection: pooled, reused: true };
    const connection = await connect(options);
    if (this.isClosed) {
      connection.close();
      throw new RedisError("closed", key, "the connection pool was closed");
    }
    // Another caller connected at the same time. Replacing its connection would leave that one open forever.
    const concurrent = this.connections.get(key);
    if (concurrent !== undefined) {
      connection.close();
      return { connection: concurrent, reused: true };
    }
    // Exempt this connection from `maxmemory-clients` eviction. Before Redis 7, the command does not exist
    // and is not needed.
    connection.call("CLIENT", "NO-EVICT", "ON").catch(() => {});
    this.connections.set(key, connection);
    connection.onClose(() => {
      const wasPooled = this.connections.get(key) === connection && this.connections.delete(key);
      const wasUnresponsive =
        this.unresponsive.get(key)?.connection === connection && this.unresponsive.delete(key);
      if (!wasPooled && !wasUnresponsive) return; // The pool itself closed the connection.
      this.onConnectionLost(options.host, options.port);
    });
    return { connection, reused: false };
  }

  /**
   * Returns the timeout to use for an address, in ms. It is reduced while the node has an overdue reply,
   * because Redis serves requests in order. Otherwise, a frozen node would delay every observation, and
   * everything that waits for one, by the full timeout.
   */
  getTimeoutMs(host: string, port: number, timeoutMs: number): number {
    const overdue = this.unresponsive.get(`${host} ${port}`);
    if (overdue === undefined) return timeoutMs;
    if (performance.now() < overdue.fullTimeoutAt) return Math.min(timeoutMs, UNRESPONSIVE_TIMEOUT_MS);
    // Allow the full timeout periodically, because only the connection may be broken: firewalls drop idle
    // connections.
    overdue.fullTimeoutAt = performance.now() + FULL_TIMEOUT_INTERVAL_MS;
    return timeoutMs;
  }

  /**
   * Stops using a connection that timed out, and sends a `PING` on it to detect when the node responds again.
   */
  markUnresponsive(connection: RedisConnection): void {
    const key = `${connection.host} ${connection.port}`;
    if (this.connections.get(key) === connection) this.connections.delete(key);
    if (this.unresponsive.has(key)) return connection.close();
    this.unresponsive.set(key, { connection, fullTimeoutAt: performance.now() + FULL_TIMEOUT_INTERVAL_MS });
    const onReply = () => this.drop(connection);
    // If the connection closes instead, `onConnectionLost` is called.
    connection.callWithTimeout(MAX_TIMER_MS, "PING").then(onReply, () => {});
  }

  /** Removes a faulty connection from the pool and closes it. */
  drop(connection: RedisConnection): void {
    const key = `${connection.host} ${connection.port}`;
    if (this.connections.get(key) === connection) this.connections.delete(key);
    if (this.unresponsive.get(key)?.connection === connection) this.unresponsive.delete(key);
    connection.close();
  }

  /**
   * Closes the pool permanently. Connections that are still being opened are closed on completion, so they do
   * not leak.
   */
  close(): void {
    this.isClosed = true;
    const overdue = [...this.unresponsive.values()].map(({ connection }) => connection);
    const all = [...this.connections.values(), ...overdue];
    this.connections.clear();
    this.unresponsive.clear();
    for (const connection of all) connection.close();
  }
}
