import { setMaxListeners } from "node:events";
import type { Access } from "../../redis/access.ts";
import { until } from "../../clock.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { explain, untouched } from "../../errors.ts";
import type { RedisConnection } from "../../redis/client.ts";
import type { NodeId, RedisNode, Topology } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { StaleReader, type Read } from "./stale-reader.ts";
import {
  PATIENCE_MS,
  WriterLink,
  DrillWriter,
  type Route,
  type Acknowledged,
  type Failed,
  type Written,
  type Count,
} from "./writer.ts";

/** How many clients write at one time while a drill looks closely. */
const WRITERS = 4;

/** Reading and deleting some thousand numbers, a batch at a time: ms a batch. */
const BATCH_DEADLINE_MS = 5_000;

/** A master that has just come back refuses writes for a moment: ms. */
const CLEAN_DEADLINE_MS = 20_000;
const RECENT = 200;
/** So long a writer may have no write acknowledged before the fault: ms. */
const STUCK_MS = 10_000;

/** Clients that write, clients that read from every node, and what they were told. */
export class Workload {
  private readonly writing = new AbortController();
  private readonly writers: DrillWriter[];
  private readonly readers: StaleReader[];
  private loops: Promise<void>[] = [];

  constructor(
    private readonly ctx: Context,
    /** Keys begin with this; `lane` is left for the lanes. */
    private readonly prefix: string,
    /** Without it one client writes, and nobody reads. */
    closely: boolean,
    route: Route,
    ways: () => readonly Access[],
    readonly confirmBy: number,
  ) {
    this.writers = Array.from(
      { length: closely ? WRITERS : 1 },
      (_, i) => new DrillWriter(ctx, `${prefix}writer-${i + 1}`, new WriterLink(route, ways), confirmBy),
    );
    const read = closely ? ctx.topology.redis.nodes : [];
    this.readers = read.map((node) => new StaleReader(ctx, node, () => this.lastAcknowledged()));
  }

  get clients(): number {
    return this.writers.length;
  }

  /** The key that a node which says it is master is made to prove it with. */
  get roleKey(): string {
    return `${this.prefix}lane`;
  }

  start(): void {
    const { signal } = this.writing;
    setMaxListeners(0, signal);
    this.loops = [...this.writers, ...this.readers].map((each) => each.run(signal));
  }

  async stop(): Promise<void> {
    this.writing.abort();
    await Promise.all(this.loops);
  }

  /** A Sentinel has announced another master. */
  switchTo(to: Address): void {
    for (const writer of this.writers) writer.link.switchTo(to);
  }

  get acknowledged(): number {
    return this.writers.reduce((sum, writer) => sum + writer.acknowledged.length, 0);
  }

  /**
   * Waits until every writer has had `each` writes acknowledged, which show what is usual; from then on none grows more patient.
   *
   * @throws VedetteError when the slowest gets no further
   */
  async warmUp(each: number, doing: string, signal?: AbortSignal): Promise<void> {
    const { writers, ctx } = this;
    const fewest = () => Math.min(...writers.map(({ acknowledged }) => acknowledged.length));
    const patience = { deadlineMs: STUCK_MS, everyMs: 10, clock: ctx.clock, progress: fewest };
    await until(async () => fewest() >= each, { ...patience, ...(signal && { signal }) });
    signal?.throwIfAborted();
    for (const { link } of writers) link.isPatienceFixed = true;
    const stuck = writers.find(({ acknowledged }) => acknowledged.length === fewest() && fewest() < each);
    if (stuck === undefined) return;
    const why = stuck.link.trouble ?? stuck.failed.at(-1)?.reason ?? "no answer";
    throw untouched(
      `${doing}: a client has had no write acknowledged for ${STUCK_MS / 1000} s (${why})`,
      "vedette doctor",
    );
  }

  /** A warning to read its figures with; null when they are as usual. */
  get caveat(): string | null {
    const ms = Math.max(...this.writers.map(({ link }) => link.patienceMs));
    if (ms === PATIENCE_MS) return null;
    return `Answers were slow before the fault, so clients waited up to ${ms} ms for one, not ${PATIENCE_MS}: the write gap may be longer by that.`;
  }

  lastAcknowledged(): Written | null {
    const last = this.writers.map((writer) => writer.acknowledged.at(-1) ?? null);
    return last.reduce((newest, each) => ((each?.at ?? 0) > (newest?.at ?? 0) ? each : newest), null);
  }

  firstAcknowledgedAfter(at: number): Acknowledged | null {
    return this.recent().find((each) => each.at > at) ?? null;
  }

  /** Of each writer the last writes only: for conditions that are asked again and again. */
  recent(): Acknowledged[] {
    return this.writers
      .flatMap((writer) => writer.acknowledged.slice(-RECENT))
      .toSorted((a, b) => a.at - b.at);
  }

  all(): Written[] {
    return this.writers.flatMap((writer) => writer.acknowledged);
  }

  failed(): Failed[] {
    return this.writers.flatMap((writer) => writer.failed);
  }

  reads(): { reads: Read[]; unanswered: number } {
    return {
      reads: this.readers.flatMap((reader) => reader.reads),
      unanswered: this.readers.reduce((sum, reader) => sum + reader.unanswered, 0),
    };
  }

  /** The writes that one node lacks, and holds twice; null when it could not be asked. */
  async countOn(id: NodeId): Promise<Count | null> {
    const count = async (redis: RedisConnection) => {
      const counts: Count[] = [];
      for (const writer of this.writers) counts.push(await writer.countOn(redis));
      const twice = counts.reduce((sum, each) => sum + each.twice, 0);
      return { missing: counts.flatMap(({ missing }) => missing), twice };
    };
    try {
      return await withNode(this.ctx, id, count, BATCH_DEADLINE_MS);
    } catch (error) {
      this.ctx.report(`the drill's writes could not be read back from ${id}: ${explain(error)}`);
      return null;
    }
  }

  /** Deletes the clients' keys. What cannot be deleted now expires by itself. */
  async clean(): Promise<void> {
    let why = "no master is named";
    const keys = [...this.writers.map((writer) => writer.key), this.roleKey];
    const unlink = async () => {
      try {
        const master = (await look(this.ctx)).master?.node ?? null;
        if (master === null) return false;
        await withNode(this.ctx, master, (redis) => redis.call("UNLINK", ...keys), BATCH_DEADLINE_MS);
        return true;
      } catch (error) {
        why = explain(error);
        return false;
      }
    };
    if (await until(unlink, { deadlineMs: CLEAN_DEADLINE_MS, clock: this.ctx.clock })) return;
    this.ctx.report(
      `keys that were written to practise could not be deleted and go within 15 minutes: ${why}`,
    );
  }
}

/** When the last write before the fault must have been made to be on the disk by then: ms before it. */
export function diskDelayMs(topology: Topology): number {
  return Math.max(...topology.redis.nodes.map(delayOf));
}

/** A background fsync may postpone a write by two seconds (flushAppendOnlyFile). */
function delayOf(node: RedisNode): number {
  const policy = node.directives.find((each) => each.name === "appendfsync")?.args[0]?.toLowerCase();
  if (!node.appendOnly || policy === "no") return Infinity;
  return policy === "always" ? 0 : 2_000;
}
