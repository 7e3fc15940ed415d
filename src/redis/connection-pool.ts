import { MAX_TIMER_MS } from "../base/clock.ts";
import { connectOrResume, type ConnectOptions, type RedisConnection } from "./connection.ts";
import { ReconnectBackoff } from "./reconnect-backoff.ts";
import { RedisError } from "./redis-error.ts";

/** The reduced timeout for an unresponsive node, in ms. Long enough for a node that has recovered. */
const UNRESPONSIVE_TIMEOUT_MS = 150;
const FULL_TIMEOUT_INTERVAL_MS = 10_000;

/** A connection on which a reply is overdue. The times are monotonic ms. */
interface OverdueReply {
  since: number;
  /** When the node next gets the full timeout. */
  fullTimeoutAt: number;
  /** The callers that wait until the node replies or the connection closes. */
  waiters: Set<() => void>;
}

interface PoolEntry {
  connection: RedisConnection;
  overdue: OverdueReply | null;
}

/**
 * Keeps one open connection per address for callers that observe the cluster every second. Without it,
 * opening seven connections per observation would be most of the supervisor's cost.
 *
 * A connection leaves the pool when it closes or is dropped, and the next caller gets a new one. A late reply is no
 * reason for that; see `markUnresponsive`.
 */
export class ConnectionPool {
  private readonly entries = new Map<string, PoolEntry>();
  private readonly backoffs = new Map<string, ReconnectBackoff>();
  private readonly lateReplyCounts = new Map<string, number>();
  private isClosed = false;

  /**
   * @param onConnectionLost called when a pooled connection closes unexpectedly, which suggests that its
   *   server has exited
   */
  constructor(private readonly onConnectionLost: (host: string, port: number) => void = () => {}) {}

  /**
   * Returns the pooled connection to an address, or opens a new one with `open`. If `reused` is true, the connection may
   * be stale.
   *
   * @throws {RedisError} if connecting fails, or an overdue reply does not arrive within the timeout
   */
  async get(
    options: ConnectOptions,
    open = connectOrResume,
  ): Promise<{ connection: RedisConnection; reused: boolean }> {
    const key = getKey(options);
    const backoff = this.backoffs.getOrInsertComputed(key, () => new ReconnectBackoff());
    const overdue = this.entries.get(key)?.overdue;
    const now = performance.now();
    if (overdue && now - overdue.since < backoff.getWaitMs(now)) await waitForReply(overdue, options);
    const pooled = this.entries.get(key);
    if (pooled?.overdue === null) return { connection: pooled.connection, reused: true };
    const connection = await open(options);
    if (this.isClosed) {
      connection.close();
      throw new RedisError("closed", key, "the connection pool was closed");
    }
    const previous = this.entries.get(key);
    // Another caller connected at the same time, or the overdue reply has arrived.
    if (previous?.overdue === null) {
      connection.close();
      return { connection: previous.connection, reused: true };
    }
    if (previous !== undefined) {
      backoff.recordReplacement(performance.now());
      this.drop(previous.connection);
    }
    // Exempt this connection from `maxmemory-clients` eviction. Before Redis 7, the command does not exist
    // and is not needed.
    connection.call("CLIENT", "NO-EVICT", "ON").catch(() => {});
    this.entries.set(key, { connection, overdue: null });
    connection.onClose(() => {
      if (this.remove(connection)) this.onConnectionLost(options.host, options.port);
    });
    return { connection, reused: false };
  }

  /**
   * Returns the timeout to use for an address, in ms. It is reduced while the node has an overdue reply,
   * because Redis serves requests in order. Otherwise, a frozen node would delay every observation, and
   * everything that waits for one, by the full timeout.
   */
  getTimeoutMs(host: string, port: number, timeoutMs: number): number {
    const overdue = this.entries.get(getKey({ host, port }))?.overdue;
    if (!overdue) return timeoutMs;
    if (performance.now() < overdue.fullTimeoutAt) return Math.min(timeoutMs, UNRESPONSIVE_TIMEOUT_MS);
    // Allow the full timeout periodically, because only the connection may be broken: firewalls drop idle
    // connections.
    overdue.fullTimeoutAt = performance.now() + FULL_TIMEOUT_INTERVAL_MS;
    return timeoutMs;
  }

  /**
   * Sends a `PING` on a connection that timed out, and nothing else until the node has replied. Callers wait for that
   * reply, and open another connection only when `ReconnectBackoff` allows it.
   */
  markUnresponsive(connection: RedisConnection): void {
    const entry = this.entries.get(getKey(connection));
    if (entry?.connection !== connection || entry.overdue !== null) return;
    const since = performance.now();
    entry.overdue = { since, fullTimeoutAt: since + FULL_TIMEOUT_INTERVAL_MS, waiters: new Set() };
    // An error reply counts too. If the connection closes instead, it leaves the pool.
    connection.callPipelined([["PING"]], MAX_TIMER_MS).then(
      ([reply]) => {
        if (reply === "PONG")
          this.lateReplyCounts.set(getKey(connection), this.countLateReplies(connection) + 1);
        endWait(entry);
      },
      () => {},
    );
  }

  /** Returns how often a node has answered after a timeout. A node whose count grows is slow, but not stuck. */
  countLateReplies(address: { host: string; port: number }): number {
    return this.lateReplyCounts.get(getKey(address)) ?? 0;
  }

  /** Removes a faulty connection from the pool and closes it. */
  drop(connection: RedisConnection): void {
    this.remove(connection);
    connection.close();
  }

  /**
   * Closes the pool permanently. Connections that are still being opened are closed on completion, so they do
   * not leak.
   */
  close(): void {
    this.isClosed = true;
    for (const { connection } of this.entries.values()) this.drop(connection);
  }

  /** Returns false if the connection is not in the pool. */
  private remove(connection: RedisConnection): boolean {
    const entry = this.entries.get(getKey(connection));
    if (entry?.connection !== connection) return false;
    endWait(entry);
    return this.entries.delete(getKey(connection));
  }
}

function getKey({ host, port }: { host: string; port: number }): string {
  return `${host}:${port}`;
}

function endWait(entry: PoolEntry): void {
  for (const wake of entry.overdue?.waiters ?? []) wake();
  entry.overdue = null;
}

function waitForReply({ waiters }: OverdueReply, options: ConnectOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      waiters.delete(wake);
      const reason = `timed out after ${options.timeoutMs} ms`;
      reject(new RedisError("timeout", `waiting for an earlier reply of ${getKey(options)}`, reason));
    }, options.timeoutMs);
    const wake = () => {
      clearTimeout(timer);
      resolve();
    };
    waiters.add(wake);
  });
}
