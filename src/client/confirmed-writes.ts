import { setImmediate as immediate } from "node:timers/promises";
import { UsageError } from "../base/errors.ts";
import { getMinReplicasToWrite } from "../config/settings/durability.ts";

/** The subset of an ioredis pipeline that confirmed writes need. Compatible with every ioredis version. */
interface PipelineLike {
  call(command: string, ...args: (string | number)[]): unknown;
  exec(): Promise<[error: Error | null, result: unknown][] | null>;
  readonly length: number;
}

interface ClientLike<C extends PipelineLike> {
  pipeline(): C;
  on(event: "close", listener: () => void): unknown;
  readonly isCluster?: boolean;
}

export interface ConfirmedOptions {
  /** The number of replicas in the cluster, including those that are down. */
  replicas: number;
  /**
   * The nodes that must have a write. Defaults to `majority`, which survives an automatic failover while a supervisor
   * is running. `all` survives any failover, but no write is confirmed while a replica is down.
   */
  confirmOn?: "majority" | "all";
  /** How long to wait for the replicas to acknowledge a write, in ms. Defaults to 1000. */
  timeoutMs?: number;
}

export type Confirmation =
  /** Enough replicas acknowledged the write. `replies` holds the commands' replies in order. */
  | { outcome: "ok"; replies: unknown[]; acknowledged: number }
  /**
   * The write may have been applied, not applied, or applied and lost later. Retry it if it is idempotent.
   * `acknowledged` is the number of replicas that are known to have it, and `cause` is the underlying error,
   * if any.
   */
  | { outcome: "unknown"; reason: string; acknowledged: number; cause: Error | null };

export type Confirm<C> = (write: (commands: C) => unknown) => Promise<Confirmation>;

/**
 * Returns how many replicas must acknowledge a write for a majority of the nodes, including the master, to
 * have it.
 */
export function replicasToConfirm(replicas: number): number {
  return getMinReplicasToWrite("confirmed", replicas);
}

const DEFAULT_WAIT_TIMEOUT_MS = 1_000;

/**
 * Returns a function that performs a write and reports whether it would survive the loss of the master:
 * `const confirm = confirmedWrites(redis, { replicas: 3 }); await confirm((commands) => commands.set("k",
 * 1))`.
 *
 * The `write` callback queues its commands on the given pipeline, and a `WAIT` follows them on the same
 * connection. If the callback used the client directly, its writes could use another connection or be sent
 * after the `WAIT`. If the connection closes in between, the outcome is `unknown` even if ioredis resends the
 * commands, because it may resend only some of them. `WAIT` blocks its connection, so all writes that arrive
 * during one `WAIT` share the next.
 *
 * @throws `UsageError` for a Redis Cluster client, for an invalid option, or if `write` queues no command or
 *   returns a promise
 */
export function confirmedWrites<C extends PipelineLike>(
  redis: ClientLike<C>,
  { replicas, confirmOn = "majority", timeoutMs = DEFAULT_WAIT_TIMEOUT_MS }: ConfirmedOptions,
): Confirm<C> {
  if (redis.isCluster === true) {
    throw new UsageError(
      "confirmedWrites: Redis Cluster clients are not supported, because WAIT could use a different connection than the write",
    );
  }
  if (!Number.isInteger(replicas) || replicas < 1) {
    throw new UsageError(`confirmedWrites: replicas must be an integer of at least 1 (got ${replicas})`);
  }
  // `WAIT` treats a timeout of 0 as infinite.
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1) {
    throw new UsageError(`confirmedWrites: timeoutMs must be an integer of at least 1 (got ${timeoutMs})`);
  }
  // In JavaScript, a misspelled value would silently select one of the two.
  if (!["majority", "all"].includes(confirmOn)) {
    throw new UsageError(`confirmedWrites: confirmOn must be "majority" or "all" (got ${confirmOn})`);
  }
  const required = confirmOn === "all" ? replicas : replicasToConfirm(replicas);
  const batcher = new WriteBatcher(redis, required, timeoutMs);
  return async (write) => {
    const commands = redis.pipeline();
    return batcher.add(commands, queueCommands(commands, write));
  };
}

function queueCommands<C extends PipelineLike>(commands: C, write: (commands: C) => unknown): number {
  const returned = write(commands);
  if (returned instanceof Promise) {
    void returned.catch(() => {}); // Prevent an unhandled rejection. The promise's result is not used.
    throw new UsageError(
      "confirmedWrites: the callback must queue its commands synchronously and must not return a promise",
    );
  }
  if (commands.length === 0) throw new UsageError("confirmedWrites: the callback did not queue any command");
  return commands.length;
}

interface PendingWrite {
  commands: PipelineLike;
  /** The number of queued commands, which is also the number of expected replies. */
  queued: number;
  resolve: (confirmation: Confirmation) => void;
}

/** Batches writes. When the previous `WAIT` returns, sends all pending writes followed by a single `WAIT`. */
class WriteBatcher {
  private pending: PendingWrite[] = [];
  private isSending = false;
  /**
   * The number of times that the client's connection has closed. All writes share one listener, because one
   * per write would trigger the Node.js listener leak warning.
   */
  private closeCount = 0;

  constructor(
    private readonly redis: ClientLike<PipelineLike>,
    private readonly requiredReplicas: number,
    private readonly timeoutMs: number,
  ) {
    redis.on("close", () => {
      this.closeCount++;
    });
  }

  add(commands: PipelineLike, queued: number): Promise<Confirmation> {
    return new Promise((resolve) => {
      this.pending.push({ commands, queued, resolve });
      if (!this.isSending) void this.sendAll();
    });
  }

  private async sendAll(): Promise<void> {
    this.isSending = true;
    await Promise.resolve(); // Let writes that are issued in the same tick join the first batch.
    while (this.pending.length > 0) await this.send(this.pending.splice(0));
    this.isSending = false;
  }

  /**
   * Sends a batch and its `WAIT` without awaiting in between, so that ioredis writes or queues all of it on
   * one connection.
   *
   * Yields to the event loop if `WAIT` fails. A closed client rejects without any I/O, so a caller that
   * retries unknown outcomes would otherwise loop in microtasks and starve the process's timers, signals and
   * sockets.
   */
  private async send(batch: readonly PendingWrite[]): Promise<void> {
    const closeCountBefore = this.closeCount;
    const replies = batch.map(({ commands }) => execPipeline(commands));
    const wait = this.redis.pipeline();
    wait.call("WAIT", this.requiredReplicas, this.timeoutMs);
    const waitResults = await execPipeline(wait);
    if (waitResults[0]?.[0] instanceof Error) await immediate();
    for (const [index, { queued, resolve }] of batch.entries()) {
      const results = (await replies[index]) ?? [];
      resolve(
        toConfirmation(results, waitResults, {
          queued,
          needed: this.requiredReplicas,
          closed: this.closeCount !== closeCountBefore,
        }),
      );
    }
  }
}

type PipelineResults = [error: Error | null, result: unknown][];

/**
 * Executes a pipeline and returns its results. Never rejects: a failure of the entire pipeline is returned as
 * a single error result.
 */
async function execPipeline(commands: PipelineLike): Promise<PipelineResults> {
  try {
    const results: unknown = await commands.exec();
    return Array.isArray(results) ? results : []; // ioredis never sends a transaction that has no `EXEC`.
  } catch (error) {
    return [[error instanceof Error ? error : new Error(String(error)), null]];
  }
}

function toConfirmation(
  results: PipelineResults,
  [waitResult]: PipelineResults,
  { queued, needed, closed }: { queued: number; needed: number; closed: boolean },
): Confirmation {
  const acknowledged = waitResult?.[0] === null && typeof waitResult[1] === "number" ? waitResult[1] : null;
  const firstError =
    [...results, waitResult ?? [null, null]].map(findResultError).find((error) => error !== null) ?? null;
  const createUnknownOutcome = (reason: string, knownCount: number): Confirmation => {
    return { outcome: "unknown", reason, acknowledged: knownCount, cause: firstError };
  };
  if (closed) return createUnknownOutcome("the connection closed before the write was confirmed", 0);
  if (firstError !== null) return createUnknownOutcome(firstError.message, acknowledged ?? 0);
  if (results.length !== queued || acknowledged === null)
    return createUnknownOutcome("a reply from the server is missing", 0);
  if (acknowledged < needed)
    return createUnknownOutcome(
      `only ${acknowledged} of ${needed} required replicas acknowledged the write`,
      acknowledged,
    );
  return { outcome: "ok", replies: results.map(([, reply]) => reply), acknowledged };
}

/**
 * Returns the error in a pipeline result, or null. Also checks array replies, because `EXEC` nests the errors
 * of a transaction's commands.
 */
function findResultError([error, reply]: PipelineResults[number]): Error | null {
  if (error !== null) return error;
  const nested: unknown = Array.isArray(reply) ? reply.find((each) => each instanceof Error) : null;
  return nested instanceof Error ? nested : null;
}
