import type { Clock } from "../../base/clock.ts";
import { describeError } from "../../base/errors.ts";
import type { IdleTimeout } from "../../base/idle-timeout.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import { connect, connectOrResume, type RedisArgument } from "../../redis/connection.ts";
import type { ConnectionPool } from "../../redis/connection-pool.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { getConnectTarget, type ServerEndpoint } from "../../config/topology.ts";
import type { CertificateChain } from "../../certificates/certificate-expiry.ts";
import { readServedCertificateChain } from "./served-certificate.ts";

export interface ObserveOptions {
  /** The credentials and TLS settings used to query Redis nodes and Sentinels. */
  access: ConnectionCredentials;
  /**
   * The timeout for each node, including connecting, in ms. Nodes are queried in parallel, so this also
   * bounds the entire observation.
   */
  timeoutMs: number;
  clock: Clock;
  /**
   * Keeps connections open between observations. Without a pool, each observation opens and closes its own.
   */
  pool?: ConnectionPool;
  /** Ends all pending queries before `timeoutMs` once no node makes progress. Do not combine it with `pool`. */
  idleTimeout?: IdleTimeout;
}

/** The address of a node or another server, with the name to use for it in error messages. */
interface QueryTarget extends ServerEndpoint {
  id: string;
  /** True for a proxy or a Service. A connection that fails is not kept, because a new one may reach another node. */
  isForwarded?: boolean;
}

/** A Redis command followed by its arguments. */
export type BatchCommand = [string, ...RedisArgument[]];

/** One node's replies to a batch of commands, or the error that prevented them. */
export type NodeBatchResult =
  | { replies: unknown[]; certificateChain?: CertificateChain | null }
  | { error: RedisError };

/**
 * Sends commands to one node in a single round trip, within the timeout. Returns a failure as a value instead
 * of throwing.
 */
export async function queryNodeBatch(
  node: QueryTarget,
  commands: BatchCommand[],
  options: ObserveOptions,
): Promise<NodeBatchResult> {
  const { host, port } = getConnectTarget(node);
  const { clock, pool, idleTimeout } = options;
  const startedAt = clock.monotonic();
  const timeoutMs = pool?.getTimeoutMs(host, port, options.timeoutMs) ?? options.timeoutMs;
  const deadline = startedAt + timeoutMs;
  const getRemainingMs = () => Math.max(1, Math.round(deadline - clock.monotonic()));
  try {
    return await sendBatch(node, commands, options, getRemainingMs);
  } catch (error) {
    const isIdle = idleTimeout?.signal.aborted === true;
    if (isIdle || (error instanceof RedisError && error.kind === "timeout")) {
      // The error has only the time that was left after connecting. The pool shortens the timeout of a node that
      // has already timed out, so that figure would not say how long the node has been silent either.
      const waitedMs = isIdle ? Math.round(clock.monotonic() - startedAt) : timeoutMs;
      const reason =
        timeoutMs < options.timeoutMs ? "timed out repeatedly" : `timed out after ${waitedMs} ms`;
      return { error: new RedisError("timeout", `querying ${host}:${port}`, reason) };
    }
    if (error instanceof RedisError) return { error };
    return { error: new RedisError("other", `querying ${node.id}`, describeError(error), error) };
  } finally {
    idleTimeout?.restart();
  }
}

async function sendBatch(
  node: QueryTarget,
  commands: BatchCommand[],
  options: ObserveOptions,
  getRemainingMs: () => number,
): Promise<NodeBatchResult> {
  const { pool, access } = options;
  const signal = options.idleTimeout?.signal;
  const connectOptions = {
    ...getConnectTarget(node),
    ...access,
    timeoutMs: getRemainingMs(),
    ...(signal && { signal }),
  };
  const { isForwarded = false } = node;
  const open = isForwarded ? connect : connectOrResume;
  const { connection, reused } = pool
    ? await pool.get(connectOptions, open)
    : { connection: await open(connectOptions), reused: false };
  const abort = () => connection.abort();
  signal?.addEventListener("abort", abort);
  try {
    const replies = await connection.callPipelined(commands, getRemainingMs());
    const [info] = replies;
    if (info instanceof RedisError) {
      // A new connection would get any other error too, such as BUSY.
      if (isForwarded || info.kind === "auth" || info.reply === "NOPERM") pool?.drop(connection);
      return { error: info };
    }
    const remaining = { ...connectOptions, timeoutMs: getRemainingMs() };
    return {
      replies,
      certificateChain: await readServedCertificateChain(connection, remaining, options.clock.now()),
    };
  } catch (error) {
    if (error instanceof RedisError && error.kind === "timeout" && !isForwarded)
      pool?.markUnresponsive(connection);
    else pool?.drop(connection);
    // The pooled connection was closed, so the node may have restarted since the last observation. Retry on a
    // new connection.
    if (reused && error instanceof RedisError && error.kind === "closed")
      return sendBatch(node, commands, options, getRemainingMs);
    throw error;
  } finally {
    signal?.removeEventListener("abort", abort);
    // Reset the connection. After a normal close it would stay in the kernel's socket table (TIME_WAIT) for a
    // minute, and the socket ownership check has to read that table.
    if (!pool) connection.abort();
  }
}
