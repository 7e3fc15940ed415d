import type { Clock } from "../clock.ts";
import { describeError } from "../errors.ts";
import type { ConnectionCredentials } from "../redis/access.ts";
import { connect, type RedisArgument } from "../redis/client.ts";
import type { ConnectionPool } from "../redis/pool.ts";
import { RedisError } from "../redis/redis-error.ts";
import { getConnectTarget, type ServerEndpoint } from "../topology/model.ts";

export interface ObserveOptions {
  /** As whom nodes and Sentinels are asked. */
  access: ConnectionCredentials;
  /** For each node, connecting included: ms. All are asked at once, so it bounds the whole look. */
  timeoutMs: number;
  clock: Clock;
  /** Keeps connections open from look to look; without one each look opens and closes its own. */
  pool?: ConnectionPool;
}

/** A node, or another server, by the name that it has in errors. */
type QueryTarget = ServerEndpoint & { id: string };

/** A command with its arguments. */
export type BatchCommand = [string, ...RedisArgument[]];

/** One node's replies of one round trip, or why there are none. */
export type NodeReply = { replies: unknown[]; certificateUntil?: number | null } | { error: RedisError };

/** Asks one node everything at once, within the deadline. */
export async function queryNodeBatch(
  node: QueryTarget,
  commands: BatchCommand[],
  options: ObserveOptions,
): Promise<NodeReply> {
  const { host, port } = getConnectTarget(node);
  const deadline =
    options.clock.monotonic() +
    (options.pool?.getTimeoutMs(host, port, options.timeoutMs) ?? options.timeoutMs);
  const getRemainingMs = () => Math.max(1, Math.round(deadline - options.clock.monotonic()));
  try {
    return await sendBatch(node, commands, options, getRemainingMs);
  } catch (error) {
    if (error instanceof RedisError) return { error };
    return { error: new RedisError("other", `asking ${node.id}`, describeError(error), error) };
  }
}

async function sendBatch(
  node: QueryTarget,
  commands: BatchCommand[],
  options: ObserveOptions,
  getRemainingMs: () => number,
): Promise<NodeReply> {
  const connectOptions = { ...getConnectTarget(node), ...options.access, timeoutMs: getRemainingMs() };
  const { pool } = options;
  const { connection, reused } = pool
    ? await pool.get(connectOptions)
    : { connection: await connect(connectOptions), reused: false };
  try {
    const replies = await connection.callPipelined(commands, getRemainingMs());
    const [info] = replies;
    if (info instanceof RedisError) pool?.drop(connection);
    if (info instanceof RedisError) return { error: info };
    return { replies, certificateUntil: connection.certificateUntil };
  } catch (error) {
    if (error instanceof RedisError && error.kind === "timeout") pool?.markUnresponsive(connection);
    else pool?.drop(connection);
    // The node has restarted since the last look: the kept connection says nothing of the node that is there now.
    if (reused && error instanceof RedisError && error.kind === "closed")
      return sendBatch(node, commands, options, getRemainingMs);
    throw error;
  } finally {
    // Closed politely each would stay in the kernel's table for a minute, which `assertOurs` has to read.
    if (!pool) connection.abort();
  }
}
