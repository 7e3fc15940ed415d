import type { Clock } from "../clock.ts";
import { explain } from "../errors.ts";
import type { Access } from "../redis/access.ts";
import { connect, type RedisArgument } from "../redis/client.ts";
import type { ConnectionPool } from "../redis/pool.ts";
import { RedisError } from "../redis/redis-error.ts";
import { dial, type Dialled } from "../topology/model.ts";

export interface ObserveOptions {
  /** As whom nodes and Sentinels are asked. */
  access: Access;
  /** For each node, connecting included: ms. All are asked at once, so it bounds the whole look. */
  deadlineMs: number;
  clock: Clock;
  /** Keeps connections open from look to look; without one each look opens and closes its own. */
  pool?: ConnectionPool;
}

/** A node, or another server, by the name that it has in errors. */
type Asked = Dialled & { id: string };

/** A command with its arguments. */
export type Question = [string, ...RedisArgument[]];

/** One node's replies of one round trip, or why there are none. */
export type NodeReply = { replies: unknown[]; certificateUntil?: number | null } | { error: RedisError };

/** Asks one node everything at once, within the deadline. */
export async function ask(node: Asked, questions: Question[], options: ObserveOptions): Promise<NodeReply> {
  const { host, port } = dial(node);
  const end =
    options.clock.monotonic() +
    (options.pool?.patience(host, port, options.deadlineMs) ?? options.deadlineMs);
  const left = () => Math.max(1, Math.round(end - options.clock.monotonic()));
  try {
    return await askOver(node, questions, options, left);
  } catch (error) {
    if (error instanceof RedisError) return { error };
    return { error: new RedisError("other", `asking ${node.id}`, explain(error), error) };
  }
}

async function askOver(
  node: Asked,
  questions: Question[],
  options: ObserveOptions,
  left: () => number,
): Promise<NodeReply> {
  const to = { ...dial(node), ...options.access, deadlineMs: left() };
  const { pool } = options;
  const { connection, reused } = pool ? await pool.get(to) : { connection: await connect(to), reused: false };
  try {
    const replies = await connection.callAll(questions, left());
    const [info] = replies;
    if (info instanceof RedisError) pool?.drop(connection);
    if (info instanceof RedisError) return { error: info };
    return { replies, certificateUntil: connection.certificateUntil };
  } catch (error) {
    if (error instanceof RedisError && error.kind === "timeout") pool?.leaveSilent(connection);
    else pool?.drop(connection);
    // The node has restarted since the last look: the kept connection says nothing of the node that is there now.
    if (reused && error instanceof RedisError && error.kind === "closed")
      return askOver(node, questions, options, left);
    throw error;
  } finally {
    // Closed politely each would stay in the kernel's table for a minute, which `assertOurs` has to read.
    if (!pool) connection.abandon();
  }
}
