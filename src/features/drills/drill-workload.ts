import { setMaxListeners } from "node:events";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollUntil } from "../../base/clock.ts";
import { describeError, createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Address } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode, Topology } from "../../config/topology.ts";
import { withNodeConnection, type Context, connectNode } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import {
  DRILL_WRITE_TIMEOUT_MS,
  DrillWriterConnection,
  DrillWriter,
  type MasterDiscoveryStrategy,
  type AcknowledgedWrite,
  type FailedWrite,
  type AcknowledgedWriteWithKey,
  type LostAndDuplicatedWrites,
} from "./drill-writer.ts";

/** The number of concurrent writers. */
const WRITER_COUNT = 4;

/** The timeout for each batch when the drill's writes are read back or deleted, in ms. */
const BATCH_TIMEOUT_MS = 5_000;

/**
 * How long to retry deleting the drill's keys, in ms. A master that has just restarted briefly rejects
 * writes.
 */
const CLEANUP_TIMEOUT_MS = 20_000;
const RECENT_WRITE_COUNT = 200;
/** How long a writer may go without an acknowledged write during warm-up, in ms. */
const WARM_UP_STALL_TIMEOUT_MS = 10_000;

/** Runs a drill's writers and one reader per node, and collects their results. */
export class DrillWorkload {
  private readonly abortController = new AbortController();
  private readonly writers: DrillWriter[];
  private readonly readers: ReadStalenessProbe[];
  private loops: Promise<void>[] = [];

  constructor(
    private readonly ctx: Context,
    /** The prefix of all keys. The suffix `lane` is reserved for the role timelines. */
    private readonly prefix: string,
    route: MasterDiscoveryStrategy,
    listAccessOptions: () => readonly ConnectionCredentials[],
    readonly requiredReplicas: number,
  ) {
    this.writers = Array.from(
      { length: WRITER_COUNT },
      (_, i) =>
        new DrillWriter(
          ctx,
          `${prefix}writer-${i + 1}`,
          new DrillWriterConnection(route, listAccessOptions),
          requiredReplicas,
        ),
    );
    this.readers = ctx.topology.redis.nodes.map(
      (node) => new ReadStalenessProbe(ctx, node, () => this.lastAcknowledged()),
    );
  }

  get writerCount(): number {
    return this.writers.length;
  }

  /** The key that is written to test whether a node that reports the master role accepts writes. */
  get roleKey(): string {
    return `${this.prefix}lane`;
  }

  start(): void {
    const { signal } = this.abortController;
    setMaxListeners(0, signal);
    this.loops = [...this.writers, ...this.readers].map((client) => client.run(signal));
  }

  async stop(): Promise<void> {
    this.abortController.abort();
    await Promise.all(this.loops);
  }

  /** Directs all writers to a new master that a Sentinel has announced. */
  switchTo(to: Address): void {
    for (const writer of this.writers) writer.connection.switchTo(to);
  }

  get acknowledged(): number {
    return this.writers.reduce((sum, writer) => sum + writer.acknowledged.length, 0);
  }

  /**
   * Waits until every writer has `writesPerClient` acknowledged writes as a baseline, then fixes the writers'
   * timeouts at their current values.
   *
   * @throws VedetteError if the slowest writer stops making progress
   */
  async warmUp(writesPerClient: number, action: string, signal?: AbortSignal): Promise<void> {
    const { writers, ctx } = this;
    const getFewestWrites = () => Math.min(...writers.map(({ acknowledged }) => acknowledged.length));
    const pollOptions = {
      timeoutMs: WARM_UP_STALL_TIMEOUT_MS,
      stretches: true,
      intervalMs: 10,
      clock: ctx.clock,
      progress: getFewestWrites,
    };
    await pollUntil(async () => getFewestWrites() >= writesPerClient, {
      ...pollOptions,
      ...(signal && { signal }),
    });
    signal?.throwIfAborted();
    for (const { connection } of writers) connection.isTimeoutFrozen = true;
    const stuck = writers.find(
      ({ acknowledged }) => acknowledged.length === getFewestWrites() && getFewestWrites() < writesPerClient,
    );
    if (stuck === undefined) return;
    const reason = stuck.connection.lastError ?? stuck.failed.at(-1)?.reason ?? "no response";
    throw createRefusalError(
      `${action}: no write from a test client was acknowledged for ${WARM_UP_STALL_TIMEOUT_MS / 1000} s (${reason})`,
      advise`run ${vedette`doctor`}`,
    );
  }

  /**
   * A warning for the report if slow replies increased the writers' timeout, which can inflate the write gap;
   * otherwise null.
   */
  get caveat(): string | null {
    const ms = Math.max(...this.writers.map(({ connection }) => connection.timeoutMs));
    if (ms === DRILL_WRITE_TIMEOUT_MS) return null;
    return `Replies were slow before the fault, so the client timeout was raised from ${DRILL_WRITE_TIMEOUT_MS} ms to ${ms} ms. The write gap may be longer by the difference.`;
  }

  lastAcknowledged(): AcknowledgedWriteWithKey | null {
    const last = this.writers.map((writer) => writer.acknowledged.at(-1) ?? null);
    return last.reduce((newest, write) => ((write?.at ?? 0) > (newest?.at ?? 0) ? write : newest), null);
  }

  firstAcknowledgedAfter(at: number): AcknowledgedWrite | null {
    return this.listRecentWrites().find((write) => write.at > at) ?? null;
  }

  /**
   * Returns only the latest writes of each writer, oldest first. It is cheap enough for conditions that are
   * polled.
   */
  listRecentWrites(): AcknowledgedWrite[] {
    return this.writers
      .flatMap((writer) => writer.acknowledged.slice(-RECENT_WRITE_COUNT))
      .toSorted((a, b) => a.at - b.at);
  }

  listAcknowledgedWrites(): AcknowledgedWriteWithKey[] {
    return this.writers.flatMap((writer) => writer.acknowledged);
  }

  listFailedWrites(): FailedWrite[] {
    return this.writers.flatMap((writer) => writer.failed);
  }

  collectReads(): { reads: StalenessSample[]; unanswered: number } {
    return {
      reads: this.readers.flatMap((reader) => reader.reads),
      unanswered: this.readers.reduce((sum, reader) => sum + reader.unanswered, 0),
    };
  }

  /**
   * Returns the acknowledged writes that a node lacks and the number that it applied twice, or null if the
   * node cannot be queried.
   */
  async auditNode(id: NodeId): Promise<LostAndDuplicatedWrites | null> {
    const count = async (redis: RedisConnection) => {
      const counts: LostAndDuplicatedWrites[] = [];
      for (const writer of this.writers) counts.push(await writer.verifyOn(redis));
      const duplicates = counts.reduce((sum, result) => sum + result.duplicates, 0);
      return { missing: counts.flatMap(({ missing }) => missing), duplicates };
    };
    try {
      return await withNodeConnection(this.ctx, id, count, stretchTimeout(BATCH_TIMEOUT_MS));
    } catch (error) {
      this.ctx.report(`the drill's writes could not be read back from ${id}: ${describeError(error)}`);
      return null;
    }
  }

  /** Deletes the clients' keys. Keys that cannot be deleted now expire through their TTL. */
  async deleteKeys(): Promise<void> {
    let reason = "the Sentinels report no master";
    const keys = [...this.writers.map((writer) => writer.key), this.roleKey];
    const unlink = async () => {
      try {
        const master = (await observeCluster(this.ctx)).master?.node ?? null;
        if (master === null) return false;
        await withNodeConnection(
          this.ctx,
          master,
          (redis) => redis.call("UNLINK", ...keys),
          stretchTimeout(BATCH_TIMEOUT_MS),
        );
        return true;
      } catch (error) {
        reason = describeError(error);
        return false;
      }
    };
    if (await pollUntil(unlink, { timeoutMs: CLEANUP_TIMEOUT_MS, stretches: true, clock: this.ctx.clock }))
      return;
    this.ctx.report(`the test keys could not be deleted and will expire within 15 minutes: ${reason}`);
  }
}

/**
 * Returns the longest time that any node may take to persist an acknowledged write, in ms. Infinity if a node
 * gives no such guarantee.
 */
export function getMaxPersistenceDelayMs(topology: Topology): number {
  return Math.max(...topology.redis.nodes.map(getPersistenceDelayMs));
}

/**
 * Returns how long a node may take to persist a write, in ms. A background fsync may postpone a write by two
 * seconds (flushAppendOnlyFile).
 */
function getPersistenceDelayMs(node: RedisNode): number {
  const policy = node.directives
    .find((directive) => directive.name === "appendfsync")
    ?.args[0]?.toLowerCase();
  if (!node.appendOnly || policy === "no") return Infinity;
  return policy === "always" ? 0 : 2_000;
}

/** An acknowledged write and how long it took to become readable on a node. */
interface StalenessSample extends AcknowledgedWriteWithKey {
  /**
   * The time from the acknowledgment until the write was readable or the reader gave up, in ms; 0 if the
   * first read found it.
   */
  staleMs: number;
}

const SAMPLE_INTERVAL_MS = 50;
const RETRY_INTERVAL_MS = 5;
const QUERY_TIMEOUT_MS = 300;
/** How long to wait for a write to become readable, in ms. The reader then records that age and moves on. */
const VISIBILITY_TIMEOUT_MS = 5_000;

/** Repeatedly reads the newest acknowledged write from one node and records how stale the node was. */
class ReadStalenessProbe {
  readonly reads: StalenessSample[] = [];
  /** The number of reads that failed or got no reply. */
  unanswered = 0;
  private redis: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
    private readonly getNewestWrite: () => AcknowledgedWriteWithKey | null,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const write = this.getNewestWrite();
      if (write !== null) await this.measureStaleness(write, signal);
      await this.ctx.clock.sleep(SAMPLE_INTERVAL_MS, signal);
    }
    this.close();
  }

  private async measureStaleness(write: AcknowledgedWriteWithKey, signal: AbortSignal): Promise<void> {
    const { clock } = this.ctx;
    let attempts = 0;
    for (;;) {
      const isVisible = await this.hasWrite(write);
      if (isVisible === null) {
        this.unanswered += 1;
        return;
      }
      attempts += 1;
      const age = clock.monotonic() - write.at;
      if (isVisible || age > VISIBILITY_TIMEOUT_MS) {
        const staleMs = isVisible && attempts === 1 ? 0 : Math.round(age);
        this.reads.push({ ...write, staleMs });
        return;
      }
      if (signal.aborted) return;
      await clock.sleep(RETRY_INTERVAL_MS, signal);
    }
  }

  /** Returns whether the node has the write, or null if the read fails. */
  private async hasWrite({ key, number }: AcknowledgedWriteWithKey): Promise<boolean | null> {
    try {
      this.redis ??= await connectNode(this.ctx, this.node, stretchTimeout(QUERY_TIMEOUT_MS));
      return Number(await this.redis.call("HEXISTS", key, String(number))) === 1;
    } catch {
      this.close();
      return null;
    }
  }

  private close(): void {
    this.redis?.close();
    this.redis = null;
  }
}
