import { InOrder, ofHistory, ofSentinelLog, type ClusterEvent } from "./cluster-event.ts";
import type { Context } from "../context.ts";
import { readLines } from "../logs/logs.ts";
import type { HistoryReader } from "../../runtimes/cluster-store.ts";
import { SENTINEL_LINE } from "../history/failover-logs.ts";
import type { SentinelEvent } from "../../redis/events.ts";
import type { SentinelNode } from "../../topology/model.ts";
import { isAboutUs, SentinelSubscription, type HeardEvent } from "./sentinel-events.ts";

const FLUSH_EVERY_MS = 50;
const HISTORY_EVERY_MS = 250;
/** The history is looked at less often than the Sentinels speak: what is this old can be put into order. */
const HOLD_BACK_MS = 400;

/** Everything that happens to one cluster: what each Sentinel says, and what the history gets. */
export class EventStream {
  private readonly history: HistoryReader;
  /** The start of the stream; Sentinel events from then on are told by `follow`, earlier ones by `last`: wall clock ms. */
  private readonly begun: number;

  constructor(private readonly ctx: Context) {
    this.history = ctx.runtime.store.followHistory();
    this.begun = ctx.clock.now();
  }

  /**
   * The last `count` events until now that are wanted, oldest first. To be called once, before `follow`; `wanted` is
   * asked of each in the order of time.
   */
  async last(count: number, wanted: (event: ClusterEvent) => boolean): Promise<ClusterEvent[]> {
    const { topology } = this.ctx;
    const told = (await this.history.tail(count)).map(ofHistory);
    const sentinels = topology.sentinel.nodes.map(({ id }) => id);
    const said = (await readLines(this.ctx, sentinels, SENTINEL_LINE)).flatMap((line) =>
      ofSentinelLog(topology, line),
    );
    const before = said.filter(({ time }) => time < this.begun);
    return [...told, ...before]
      .sort((a, b) => a.time - b.time)
      .filter(wanted)
      .slice(-count);
  }

  /** Hands on what happens, in the order of time, until `signal` aborts. Throws when a log cannot be read. */
  async follow(signal: AbortSignal, use: (event: ClusterEvent) => void): Promise<void> {
    // An error thrown by one of the tasks ends the others: they would keep the process alive after its last word.
    const end = new AbortController();
    const until = AbortSignal.any([signal, end.signal]);
    const order = new InOrder(HOLD_BACK_MS);
    const tell = (event: ClusterEvent) => order.add(event);
    const flush = async () => {
      while (!until.aborted) {
        for (const event of order.ripe(this.ctx.clock.now())) use(event);
        await this.ctx.clock.sleep(FLUSH_EVERY_MS, until);
      }
    };
    try {
      await Promise.all([
        this.followHistory(until, tell),
        ...this.ctx.topology.sentinel.nodes.map((node) =>
          new GaplessSubscription(this.ctx, node, this.begun, tell).run(until),
        ),
        flush(),
      ]);
    } finally {
      end.abort();
    }
    for (const event of order.ripe(Infinity)) use(event);
  }

  private async followHistory(signal: AbortSignal, tell: (event: ClusterEvent) => void): Promise<void> {
    const read = async () => (await this.history.fresh()).map(ofHistory).forEach(tell);
    while (!signal.aborted) {
      await read();
      await this.ctx.clock.sleep(HISTORY_EVERY_MS, signal);
    }
    await read();
  }
}

const RETRY_MS = 250;

/**
 * Everything that one Sentinel says: what it said while nobody was subscribed is read from its log, so nothing is
 * missing and nothing is told twice.
 */
export class GaplessSubscription {
  /** The events that came between the subscription and the end of the look at the log: they may be in both. */
  private seam: Set<string> | null = new Set();
  private lost = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: SentinelNode,
    /** Since when nobody is subscribed, null while somebody is: wall clock ms. */
    private deafSince: number | null,
    private readonly tell: (event: ClusterEvent) => void,
  ) {}

  /** Until `signal` aborts. */
  run(signal: AbortSignal): Promise<void> {
    const subscription = new SentinelSubscription(this.ctx, this.node, {
      event: (heard) => this.hear(heard),
      opened: () => this.catchUp(),
      lost: (reason) => this.lose(reason),
    });
    return subscription.run(signal, RETRY_MS);
  }

  private hear({ sentinel, event }: HeardEvent): void {
    this.seam?.add(key(event));
    if (isAboutUs(this.ctx.topology, event))
      this.tell({ time: this.ctx.clock.now(), kind: "sentinel", sentinel, event });
  }

  private async catchUp(): Promise<void> {
    const listening = this.ctx.clock.now();
    const since = this.deafSince ?? listening;
    this.deafSince = null;
    if (this.lost) this.tell({ time: listening, kind: "back", sentinel: this.node.id });
    this.lost = false;
    const { seam } = this;
    for (const missed of await this.missed(since, listening))
      if (missed.kind === "sentinel" && seam?.has(key(missed.event)) !== true) this.tell(missed);
    if (this.seam === seam) this.seam = null;
  }

  private async missed(since: number, until: number): Promise<ClusterEvent[]> {
    const lines = await readLines(this.ctx, [this.node.id], SENTINEL_LINE, since);
    return lines
      .flatMap((line) => ofSentinelLog(this.ctx.topology, line))
      .filter(({ time }) => time >= since && time <= until);
  }

  private lose(reason: string): void {
    const time = this.ctx.clock.now();
    this.deafSince ??= time;
    this.seam = new Set();
    this.lost = true;
    this.tell({ time, kind: "lost", sentinel: this.node.id, reason });
  }
}

function key({ channel, raw }: SentinelEvent): string {
  return `${channel} ${raw}`;
}
