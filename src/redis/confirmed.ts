import { setImmediate as immediate } from "node:timers/promises";
import { UsageError } from "../errors.ts";
import { getMinReplicasToWrite } from "../topology/durability.ts";

/** The part of an ioredis pipeline that is needed here: any version's fits. */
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
  /** Replicas that the cluster has beside its master, up or not. */
  replicas: number;
  /** How long to wait for them: ms; 1000. */
  timeoutMs?: number;
}

export type Confirmation =
  /** Enough replicas have it. `replies` are those of the commands, in their order. */
  | { outcome: "ok"; replies: unknown[]; acknowledged: number }
  /**
   * Written, not written, or written and lost later: nobody knows. Repeat what may be repeated. `acknowledged` are the
   * replicas that are known to have it; `cause` is the error, if it was one.
   */
  | { outcome: "unknown"; reason: string; acknowledged: number; cause: Error | null };

export type Confirm<C> = (write: (commands: C) => unknown) => Promise<Confirmation>;

/** Replicas that must have a write so that a majority of the nodes has it, the master included. */
export function replicasToConfirm(replicas: number): number {
  return getMinReplicasToWrite("confirmed", replicas);
}

const DEFAULT_WAIT_TIMEOUT_MS = 1_000;

/**
 * Writes that say whether they would survive the loss of the master:
 * `const confirm = confirmedWrites(redis, { replicas: 3 }); await confirm((commands) => commands.set("k", 1))`.
 *
 * `write` queues its commands on the pipeline that it is given; a `WAIT` goes behind them through the same connection.
 * A function that used the client itself could write through another connection, or after the WAIT. A connection that
 * ends meanwhile makes the outcome unknown even if ioredis sends the commands again, because it may send some of them
 * alone. WAIT holds its connection up, so the writes that come while one is under way share the next.
 *
 * @throws UsageError for a Cluster client, for less than one replica, and when `write` queues nothing or goes on later
 */
export function confirmedWrites<C extends PipelineLike>(
  redis: ClientLike<C>,
  { replicas, timeoutMs = DEFAULT_WAIT_TIMEOUT_MS }: ConfirmedOptions,
): Confirm<C> {
  if (redis.isCluster === true) {
    throw new UsageError(
      "confirmedWrites: a Cluster client has many connections, and WAIT would go to any of them",
    );
  }
  if (!Number.isInteger(replicas) || replicas < 1) {
    throw new UsageError(`confirmedWrites: replicas is ${replicas}: no other node could hold a copy`);
  }
  // WAIT takes 0 for "for ever".
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1) {
    throw new UsageError(`confirmedWrites: timeoutMs is ${timeoutMs}: it must be a whole number above 0`);
  }
  const batcher = new WriteBatcher(redis, replicasToConfirm(replicas), timeoutMs);
  return async (write) => {
    const commands = redis.pipeline();
    return batcher.add(commands, queueCommands(commands, write));
  };
}

function queueCommands<C extends PipelineLike>(commands: C, write: (commands: C) => unknown): number {
  const returned = write(commands);
  if (returned instanceof Promise) {
    void returned.catch(() => {}); // whatever it is, it comes too late
    throw new UsageError(
      "confirmedWrites: the function must queue its commands at once and return no promise",
    );
  }
  if (commands.length === 0) throw new UsageError("confirmedWrites: the function queued no command");
  return commands.length;
}

interface PendingWrite {
  commands: PipelineLike;
  /** How many commands, that is replies. */
  queued: number;
  resolve: (confirmation: Confirmation) => void;
}

/** Sends what has gathered, and one WAIT behind it, as soon as the WAIT before is answered. */
class WriteBatcher {
  private pending: PendingWrite[] = [];
  private isSending = false;
  /** How often the client's connection has ended. One listener for all: one a write would look like a leak to Node. */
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
    await Promise.resolve(); // what is asked for in the same moment goes with the first
    while (this.pending.length > 0) await this.send(this.pending.splice(0));
    this.isSending = false;
  }

  /**
   * All in one go, nothing awaited in between: ioredis then writes, or queues, all of it for one connection.
   *
   * A client that was ended refuses without going to the network. Whoever repeats what is unknown would then go round
   * in promises alone, and no timer, signal or connection of the process would ever have its turn: hence the pause.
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

/** The results of a pipeline; an error that is not one command's stands for all of them. */
async function execPipeline(commands: PipelineLike): Promise<PipelineResults> {
  try {
    const results: unknown = await commands.exec();
    return Array.isArray(results) ? results : []; // a transaction without its EXEC is never sent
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
  if (closed) return createUnknownOutcome("the connection ended meanwhile", 0);
  if (firstError !== null) return createUnknownOutcome(firstError.message, acknowledged ?? 0);
  if (results.length !== queued || acknowledged === null)
    return createUnknownOutcome("a reply is missing", 0);
  if (acknowledged < needed)
    return createUnknownOutcome(`${acknowledged} of ${needed} replicas have it`, acknowledged);
  return { outcome: "ok", replies: results.map(([, reply]) => reply), acknowledged };
}

/** The replies of a transaction are in the reply of its EXEC. */
function findResultError([error, reply]: PipelineResults[number]): Error | null {
  if (error !== null) return error;
  const nested: unknown = Array.isArray(reply) ? reply.find((each) => each instanceof Error) : null;
  return nested instanceof Error ? nested : null;
}
