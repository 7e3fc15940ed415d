import type { Context } from "../operations/context.ts";
import { eventJson } from "../operations/events/cluster-event.ts";
import { EventStream } from "../operations/events/event-stream.ts";
import { keyPrefixes, type Prefixes } from "../operations/examine/key-sample.ts";
import { judgeMonth, monthOf, monthSpan, type Month } from "../operations/history/month.ts";
import { readFailovers } from "../operations/history/read-failovers.ts";
import { ConnectionPool } from "../redis/pool.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import type { Topology } from "../topology/model.ts";
import { Beside, type Ask, type BesideSeen } from "./beside.ts";
import { EventFeed } from "./event-feed.ts";
import { Looks, noAnswer, type Late, type Look } from "./looks.ts";

/** All that the pages are made of, of one moment. */
export interface Seen extends Look, BesideSeen {
  history: HistoryEvent[];
  /** Empty where all is as it was looked at. */
  late: readonly Late[];
}

/** Between two looks: ms. */
const LOOK_MS = 1_000;
/** Between two signs of life of a node, so that a page tells within a second of one that hangs: ms. */
const BEAT_MS = 500;
const NOBODY: readonly Late[] = [];
const SAMPLE_MS = 60_000;

/** One look for all who watch, however many there are, and none while nobody does. */
export class Watch {
  private readonly pool = new ConnectionPool();
  private readonly looks: Looks;
  private readonly drawings = new WeakMap<Seen, Map<unknown, unknown>>();
  private told: { mark: string; events: HistoryEvent[] } = { mark: "", events: [] };
  private last: { at: number; isExact: boolean; seen: Promise<Seen> } | null = null;
  private seen: Seen | null = null;
  private coming: Promise<Seen> | null = null;
  private sample: { at: number; found: Promise<Prefixes> } | null = null;
  private readonly beside: Beside;
  private readonly feed = new EventFeed(async (signal, publish) => {
    const stream = new EventStream(this.ctx);
    await stream.last(0, () => false); // skips past events
    await stream.follow(signal, (event) => publish(eventJson(event)));
  });

  constructor(
    private readonly ctx: Context,
    ask: Ask,
  ) {
    const pooled = { ...ctx, pool: this.pool };
    this.looks = new Looks(pooled);
    this.beside = new Beside(pooled, ask, () => this.looks.recent());
  }

  /**
   * The cluster as it was a second ago at most: the same object as long as there is nothing new to show.
   *
   * @param isExact with figures that are no older, either
   */
  now(isExact = false): Promise<Seen> {
    const now = this.ctx.clock.monotonic();
    const isGood = this.last !== null && now - this.last.at < LOOK_MS && (this.last.isExact || !isExact);
    if (this.last === null || !isGood) this.last = { at: now, isExact, seen: this.look(isExact) };
    return this.last.seen;
  }

  /** The key prefixes that take the memory, as they were a minute ago at most: whoever asks has nodes searched. */
  prefixes(): Promise<Prefixes> {
    const now = this.ctx.clock.monotonic();
    if (this.sample === null || now - this.sample.at >= SAMPLE_MS)
      this.sample = { at: now, found: keyPrefixes(this.ctx) };
    return this.sample.found;
  }

  /** Null for what is no month; this one where none is named. */
  async month(named: string | undefined): Promise<Month | null> {
    const { snapshot, history } = await this.now();
    const span = monthSpan(named ?? monthOf(snapshot.observedAt));
    if (span === null) return null;
    return judgeMonth(snapshot, history, await readFailovers(this.ctx, history, span.fromMs), span);
  }

  /** As it changes, for all who watch at the same moment, until `signal` aborts. */
  async *follow(signal: AbortSignal): AsyncGenerator<Seen> {
    yield await this.now();
    while (!signal.aborted) yield await (this.coming ??= this.beat().finally(() => (this.coming = null)));
  }

  /** Drawn once for all who watch the same page. */
  async drawn(draw: (topology: Topology, seen: Seen) => unknown, seen: Seen): Promise<string> {
    const known = this.drawings.get(seen) ?? new Map<unknown, unknown>();
    this.drawings.set(seen, known);
    if (!known.has(draw)) known.set(draw, draw(this.ctx.topology, seen));
    return String(await known.get(draw));
  }

  /** Yields the cluster's new events as JSON until `signal` aborts. All callers share one subscription per Sentinel. */
  events(signal: AbortSignal): AsyncIterable<string> {
    return this.feed.subscribe(signal);
  }

  close(): void {
    this.beside.close();
    this.pool.close();
  }

  /** The next moment; with who is late, where a look would take longer to say what that means. */
  private async beat(): Promise<Seen> {
    await this.ctx.clock.sleep(BEAT_MS);
    const before = this.last;
    const next = this.now();
    const answered = this.last === before ? this.looks.pulse() : next;
    const late = await Promise.race([answered.then(() => NOBODY), this.looks.late()]);
    return late.length === 0 || this.seen === null ? next : withLate(this.seen, late);
  }

  /** It may be long, and is read again only when something was added to it. */
  private async history(): Promise<HistoryEvent[]> {
    const { store } = this.ctx.runtime;
    const mark = JSON.stringify(await store.followHistory().tail(1));
    if (this.told.mark !== mark) this.told = { mark, events: await store.history() };
    return this.told.events;
  }

  private async look(isExact: boolean): Promise<Seen> {
    const [look, history] = await Promise.all([
      isExact ? this.looks.whole() : this.looks.next(),
      this.history(),
    ]);
    const seen = { ...look, history, late: NOBODY, ...this.beside.latest(look.snapshot, history) };
    const { seen: before } = this;
    const isNew =
      before === null || Object.entries(seen).some(([name, value]) => before[name as keyof Seen] !== value);
    return isNew ? (this.seen = seen) : before;
  }
}

/** Of a master that is late nobody can say whether it takes writes. */
function withLate(seen: Seen, late: readonly Late[]): Seen {
  const master = late.find(({ node }) => node === seen.snapshot.master?.node);
  if (master === undefined) return { ...seen, late };
  const reason = `the master ${master.node} ${noAnswer(master)}`;
  return { ...seen, late, writes: { ok: null, reason, since: null, tookMs: null } };
}
