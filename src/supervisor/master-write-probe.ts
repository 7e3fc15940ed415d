import { MAX_TIMER_MS } from "../base/clock.ts";
import { findMajorityMaster } from "../cluster/status/assemble-snapshot.ts";
import {
  createAcceptedWrites,
  createFencedWrites,
  explainWriteError,
  selectWriteTarget,
  type WriteAvailability,
} from "../cluster/availability/availability.ts";
import { queryNodeBatch, type BatchCommand } from "../cluster/status/batch-query.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { START_FENCE_MIN_REPLICAS } from "../config/settings/durability.ts";
import { getConnectTarget } from "../config/topology.ts";
import { trustExternalMasterOsUser, type ObservingContext } from "../engine/context.ts";
import {
  createWriteProbeCommand,
  getWriteProbeServer,
  type WriteProbeServer,
} from "../engine/probe-availability.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import type { RedisConnection } from "../redis/connection.ts";
import { RedisError } from "../redis/redis-error.ts";
import { parseMasterAddress } from "../redis/sentinel-replies.ts";

/** A write that takes longer than this (ms) starts an outage. */
const WRITE_TIMEOUT_MS = 1_000;
/** The timeout while searching for a writable master, in ms. It delays the recorded end of an outage. */
const SEARCH_TIMEOUT_MS = 500;

/**
 * Writes to the master as a Sentinel client does: it keeps its connection, and asks the Sentinels for the
 * master again when a write fails. The command, the target and the meaning of each error are those of
 * `probeWriteAvailability`.
 */
export class MasterWriteProbe {
  private readonly command = createWriteProbeCommand();
  private readonly sentinelPool = new ConnectionPool();
  /** The server that was last reported as master, and a pool for the one connection to it. */
  private master: { server: WriteProbeServer; pool: ConnectionPool } | null = null;
  private wasAccepted = false;
  private isClosed = false;

  /** @param onConnectionLost called when the master closes the connection, which suggests that it has exited */
  constructor(
    private readonly ctx: ObservingContext,
    private readonly onConnectionLost: () => void,
  ) {}

  /**
   * Tests whether the master accepts writes now. Calls must not overlap. `since` is always null.
   * @param snapshot the latest observation, which may be several seconds old
   */
  async probe(snapshot: Snapshot): Promise<WriteAvailability> {
    const result =
      (await this.probeKnownMaster(snapshot)) ??
      (await this.probeReportedMaster(await this.refreshMaster(snapshot)));
    this.wasAccepted = result.ok === true;
    return result;
  }

  close(): void {
    this.isClosed = true;
    this.sentinelPool.close();
    this.disconnect();
  }

  /** Writes on the kept connection. Returns null if another node may have become master. */
  private async probeKnownMaster(snapshot: Snapshot): Promise<WriteAvailability | null> {
    const { master } = this;
    if (!this.wasAccepted || master === null) return null;
    const target = selectWriteTarget(snapshot);
    // While no Sentinel reports a master, a connected client keeps writing to the one that it knows.
    const isCurrent =
      "answer" in target
        ? snapshot.master === null
        : getWriteProbeServer(this.ctx.topology, target).id === master.server.id;
    if (!isCurrent) return null;
    const result = await this.attempt(master.server, snapshot, (connection) =>
      this.write(master.server.id, connection),
    );
    const hasTimedOut = result.cause === "unresponsive";
    return result.ok === true || hasTimedOut ? result : null;
  }

  private async probeReportedMaster(snapshot: Snapshot): Promise<WriteAvailability> {
    const target = selectWriteTarget(snapshot);
    if ("answer" in target) {
      this.disconnect();
      return target.answer;
    }
    const server = getWriteProbeServer(this.ctx.topology, target);
    return this.attempt(server, snapshot, async (connection) => {
      if (await isFenced(connection)) return createFencedWrites(snapshot, server.id);
      return this.write(server.id, connection, SEARCH_TIMEOUT_MS);
    });
  }

  /** Returns the snapshot with the master that a majority of the Sentinels reports now, if there is one. */
  private async refreshMaster(snapshot: Snapshot): Promise<Snapshot> {
    // Other processes may listen at the configured addresses, and must not receive the password.
    if (snapshot.addressMismatch) return snapshot;
    const { topology, access, clock } = this.ctx;
    const command: BatchCommand = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name];
    const options = { access, clock, timeoutMs: SEARCH_TIMEOUT_MS, pool: this.sentinelPool };
    const answers = await Promise.all(
      topology.sentinel.nodes.map(async (sentinel) => {
        const result = await queryNodeBatch(sentinel, [command], options);
        return { master: "replies" in result ? parseMasterAddress(result.replies[0]) : null };
      }),
    );
    return { ...snapshot, master: findMajorityMaster(topology, answers) ?? snapshot.master };
  }

  /** Returns the pool for a server, and closes the connection to any other. */
  private getPool(server: WriteProbeServer): ConnectionPool {
    if (server.id !== this.master?.server.id) this.disconnect();
    this.master ??= { server, pool: new ConnectionPool(() => this.handleLostConnection()) };
    if (this.isClosed) this.master.pool.close();
    return this.master.pool;
  }

  private handleLostConnection(): void {
    this.master = null;
    this.onConnectionLost();
  }

  private disconnect(): void {
    this.master?.pool.close();
    this.master = null;
  }

  private async write(
    id: string,
    connection: RedisConnection,
    timeoutMs = WRITE_TIMEOUT_MS,
  ): Promise<WriteAvailability> {
    const startedAt = this.ctx.clock.monotonic();
    const reply = connection.callWithTimeout(MAX_TIMER_MS, ...this.command);
    let timer: NodeJS.Timeout | undefined;
    // After this process has stalled, timers run before sockets are read. `setImmediate` lets a reply that has
    // already arrived win, so that the stall is not recorded as an outage.
    const timeout = new Promise<never>((_, reject) => {
      const fail = () => reject(new RedisError("timeout", "SETRANGE", `timed out after ${timeoutMs} ms`));
      timer = setTimeout(() => setImmediate(fail), timeoutMs);
    });
    await Promise.race([reply, timeout]).finally(() => clearTimeout(timer));
    return createAcceptedWrites(id, this.ctx.clock.monotonic() - startedAt);
  }

  private async attempt(
    server: WriteProbeServer,
    snapshot: Snapshot,
    write: (connection: RedisConnection) => Promise<WriteAvailability>,
  ): Promise<WriteAvailability> {
    const { access } = snapshot.externalMaster == null ? this.ctx : await trustExternalMasterOsUser(this.ctx);
    const pool = this.getPool(server);
    let connection: RedisConnection | null = null;
    try {
      ({ connection } = await pool.get({
        ...getConnectTarget(server),
        ...access,
        timeoutMs: SEARCH_TIMEOUT_MS,
      }));
      return await write(connection);
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      if (error.kind !== "timeout" && (error.reply === null || error.kind === "auth")) this.disconnect();
      if (error.kind === "timeout" && connection !== null) pool.markUnresponsive(connection);
      return explainWriteError(snapshot, server.id, error);
    }
  }
}

/**
 * Returns true while safe start fences the node. Every start passes through that state, and a real write would
 * appear in the node's statistics as a rejected command.
 */
async function isFenced(connection: RedisConnection): Promise<boolean> {
  const [reply] = await connection.callPipelined([["CONFIG", "GET", "min-replicas-to-write"]]);
  return Array.isArray(reply) && Number(reply[1]) >= START_FENCE_MIN_REPLICAS;
}
