import { prepareAofForPromotion } from "../../../engine/truncated-aof.ts";
import { MAX_TIMER_MS } from "../../../base/clock.ts";
import type { ConnectionCredentials } from "../../../redis/access.ts";
import type { Address } from "../../../cluster/snapshot.ts";
import { connect, type RedisArgument, type RedisConnection } from "../../../redis/connection.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { getConnectTarget, type RedisNode, type NodeId } from "../../../config/topology.ts";
import {
  QUERY_TIMEOUT_MS,
  withNodeConnection,
  type Context,
  type ObservingContext,
} from "../../../engine/context.ts";

/** The `CLIENT LIST` name of the connection that is held open to demote an unresponsive master. */
export const DEMOTION_CLIENT_NAME = "vedette-pending-demotion";

/** Duration of the write pause on a replaced master, in ms. It expires by itself if the process that set it exits. */
export const WRITE_PAUSE_MS = 10_000;

/** Retry delays for a pause or a demotion, in ms: after a connection error, and after a BUSY reply during a script. */
const RETRY_DELAY_MS = 50;
const BUSY_RETRY_DELAY_MS = 5;

/** Returns the time until a failed pause or demotion is sent again, in ms. */
export function getRetryDelayMs(error: unknown): number {
  // Retry quickly on BUSY, because the node serves clients again as soon as the script ends.
  return error instanceof RedisError && error.reply === "BUSY" ? BUSY_RETRY_DELAY_MS : RETRY_DELAY_MS;
}

type CommandList = [string, ...RedisArgument[]][];

/**
 * Builds the transaction that Sentinel itself sends to demote a former master (`sentinelSendSlaveOf`). If
 * `isPaused`, it also ends the write pause.
 */
export function buildDemotionCommands({ host, port }: Address, isPaused = false): CommandList {
  return [
    ["MULTI"],
    // The write pause would also block the replication stream from the new master.
    ...(isPaused ? [["CLIENT", "UNPAUSE"] satisfies CommandList[number]] : []),
    ["REPLICAOF", host, port],
    ["CONFIG", "REWRITE"],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "KILL", "TYPE", "pubsub"],
    ["EXEC"],
  ];
}

/**
 * Builds the transaction that pauses writes and disconnects clients. A pause alone would not end the `WAIT` for a write
 * that came before it.
 */
function buildPauseCommands(durationMs: number): CommandList {
  return [
    ["MULTI"],
    ["CLIENT", "PAUSE", durationMs, "WRITE"],
    ["CLIENT", "KILL", "TYPE", "normal"],
    ["CLIENT", "KILL", "TYPE", "pubsub"],
    ["EXEC"],
  ];
}

/** Throws the first error among the replies to a batch of commands, such as `buildDemotionCommands`. */
export function assertNoErrorReply(replies: readonly unknown[]): void {
  const errorReply = replies.find((reply) => reply instanceof RedisError);
  if (errorReply instanceof RedisError) throw errorReply;
}

/**
 * Queues a demotion for an unresponsive master, so that it replicates from the new master as soon as it
 * resumes.
 *
 * The kernel buffers data sent to a frozen process, which reads it among its first input. Client writes that
 * were also waiting are killed with their connections before any is acknowledged. This needs a connection
 * that is already open: a new one is accepted one event loop iteration too late.
 */
export class FrozenMasterDemoter {
  private connection: RedisConnection | null = null;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly node: RedisNode,
  ) {}

  /** Opens the connection in advance. Never throws: an unreachable node is tried again on the next call. */
  async prepare(): Promise<void> {
    if (this.connection !== null) return;
    const { access } = this.ctx;
    try {
      const connection = await connect({ ...this.getConnectOptions(), ...access });
      if (this.connection !== null) return connection.close(); // a concurrent send has already opened a connection
      this.retainConnection(connection);
      await connection.call("CLIENT", "SETNAME", DEMOTION_CLIENT_NAME);
    } catch {
      // The next observation reports the unreachable node.
    }
  }

  /**
   * Sends the commands that make the node a replica of `master`, and end any write pause. If called several times, the last call wins.
   * @returns `applied`, which resolves when the node has executed them, however late. It rejects with a
   *   `RedisError` if the node refuses (`BUSY`) or the connection closes.
   * @throws {RedisError} if the node cannot be reached
   */
  async demote(master: Address): Promise<{ applied: Promise<void> }> {
    return this.send(buildDemotionCommands(master, true));
  }

  /**
   * Sends the commands that pause writes. The duration (ms) counts from when the node executes them, and cannot shorten
   * an earlier pause. A later `demote` ends the pause.
   * @throws {RedisError} if the node cannot be reached
   */
  async pauseWrites(durationMs = WRITE_PAUSE_MS): Promise<{ applied: Promise<void> }> {
    return this.send(buildPauseCommands(durationMs));
  }

  /**
   * Sends the command that ends the write pause, so that a node that is still frozen executes it right after the pause.
   * @throws {RedisError} if the node cannot be reached
   */
  async resumeWrites(): Promise<{ applied: Promise<void> }> {
    return this.send([["CLIENT", "UNPAUSE"]]);
  }

  /** Ends the write pause of a node that needs no demotion after all. Never throws, because the pause expires. */
  async endWritePause(): Promise<void> {
    await withNodeConnection(this.ctx, this.node, (redis) => redis.call("CLIENT", "UNPAUSE")).catch(() => {});
  }

  private async send(commands: CommandList): Promise<{ applied: Promise<void> }> {
    // An unresponsive node cannot acknowledge `AUTH` either, so pipeline it ahead of the commands.
    const login = this.connection === null ? buildAuthCommands(this.ctx.access) : [];
    const { tls, trustedUids } = this.ctx.access;
    const options = {
      ...this.getConnectOptions(),
      tls,
      ...(trustedUids && { trustedUids }),
      alwaysCheckOwner: true,
    };
    const connection = this.connection ?? this.retainConnection(await connect(options));
    const replies = connection.callPipelined([...login, ...commands], MAX_TIMER_MS);
    return { applied: replies.then((results) => assertNoErrorReply(results.slice(login.length))) };
  }

  /** Aborts the connection, so that commands that have not been delivered yet are discarded. */
  withdraw(): void {
    this.connection?.abort();
    this.connection = null;
  }

  /** Closes the connection gracefully. The node still receives the commands that were sent. */
  close(): void {
    this.connection?.close();
    this.connection = null;
  }

  private getConnectOptions() {
    return { ...getConnectTarget(this.node), timeoutMs: QUERY_TIMEOUT_MS, background: true };
  }

  private retainConnection(connection: RedisConnection): RedisConnection {
    this.connection = connection;
    connection.onClose(() => {
      if (this.connection === connection) this.connection = null;
    });
    return connection;
  }
}

function buildAuthCommands({
  username,
  password,
}: ConnectionCredentials): (readonly ["AUTH", ...string[]])[] {
  if (password === null) return [];
  return [["AUTH", ...(username === null ? [] : [username]), password]];
}

/**
 * Makes a node replicate from `master`, or makes it a master if `master` is null. Use it only when the
 * Sentinels are about to make the same change.
 */
export async function setReplicationSource(ctx: Context, id: NodeId, master: Address | null): Promise<void> {
  if (master === null) await prepareAofForPromotion(ctx, id);
  const commands =
    master === null
      ? [["REPLICAOF", "NO", "ONE"] as const, ["CONFIG", "REWRITE"] as const]
      : buildDemotionCommands(master, true);
  assertNoErrorReply(await withNodeConnection(ctx, id, (redis) => redis.callPipelined([...commands])));
}
