import {
  EventReorderBuffer,
  toClusterEvent,
  parseSentinelLogEvents,
  type ClusterEvent,
} from "./cluster-event.ts";
import type { Context } from "../context.ts";
import { searchLogs } from "../logs/logs.ts";
import type { HistoryReader } from "../../runtimes/cluster-store.ts";
import { SENTINEL_EVENT_LINE_PATTERN } from "../history/failover-logs.ts";
import type { SentinelEvent } from "../../redis/events.ts";
import type { SentinelNode } from "../../topology/model.ts";
import { isEventForCluster, SentinelSubscription, type ReceivedSentinelEvent } from "./sentinel-events.ts";

const FLUSH_INTERVAL_MS = 50;
const HISTORY_POLL_INTERVAL_MS = 250;
/** The history is looked at less often than the Sentinels speak: what is this old can be put into order. */
const REORDER_DELAY_MS = 400;

/** Everything that happens to one cluster: what each Sentinel says, and what the history gets. */
export class EventStream {
  private readonly history: HistoryReader;
  /** The start of the stream; Sentinel events from then on are told by `follow`, earlier ones by `last`: wall clock ms. */
  private readonly startedAt: number;

  constructor(private readonly ctx: Context) {
    this.history = ctx.runtime.store.followHistory();
    this.startedAt = ctx.clock.now();
  }

  /**
   * The last `count` events until now that are wanted, oldest first. To be called once, before `follow`; `wanted` is
   * asked of each in the order of time.
   */
  async readRecent(count: number, shouldInclude: (event: ClusterEvent) => boolean): Promise<ClusterEvent[]> {
    const { topology } = this.ctx;
    const historyEvents = (await this.history.tail(count)).map(toClusterEvent);
    const sentinels = topology.sentinel.nodes.map(({ id }) => id);
    const sentinelEvents = (await searchLogs(this.ctx, sentinels, SENTINEL_EVENT_LINE_PATTERN)).flatMap(
      (line) => parseSentinelLogEvents(topology, line),
    );
    const pastSentinelEvents = sentinelEvents.filter(({ time }) => time < this.startedAt);
    return [...historyEvents, ...pastSentinelEvents]
      .sort((a, b) => a.time - b.time)
      .filter(shouldInclude)
      .slice(-count);
  }

  /** Hands on what happens, in the order of time, until `signal` aborts. Throws when a log cannot be read. */
  async follow(signal: AbortSignal, onEvent: (event: ClusterEvent) => void): Promise<void> {
    // An error thrown by one of the tasks ends the others: they would keep the process alive after its last word.
    const controller = new AbortController();
    const stopSignal = AbortSignal.any([signal, controller.signal]);
    const buffer = new EventReorderBuffer(REORDER_DELAY_MS);
    const enqueue = (event: ClusterEvent) => buffer.add(event);
    const flush = async () => {
      while (!stopSignal.aborted) {
        for (const event of buffer.takeReady(this.ctx.clock.now())) onEvent(event);
        await this.ctx.clock.sleep(FLUSH_INTERVAL_MS, stopSignal);
      }
    };
    try {
      await Promise.all([
        this.followHistory(stopSignal, enqueue),
        ...this.ctx.topology.sentinel.nodes.map((node) =>
          new GaplessSubscription(this.ctx, node, this.startedAt, enqueue).run(stopSignal),
        ),
        flush(),
      ]);
    } finally {
      controller.abort();
    }
    for (const event of buffer.takeReady(Infinity)) onEvent(event);
  }

  private async followHistory(signal: AbortSignal, onEvent: (event: ClusterEvent) => void): Promise<void> {
    const readNewEntries = async () => (await this.history.readNew()).map(toClusterEvent).forEach(onEvent);
    while (!signal.aborted) {
      await readNewEntries();
      await this.ctx.clock.sleep(HISTORY_POLL_INTERVAL_MS, signal);
    }
    await readNewEntries();
  }
}

const RESUBSCRIBE_DELAY_MS = 250;

/**
 * Everything that one Sentinel says: what it said while nobody was subscribed is read from its log, so nothing is
 * missing and nothing is told twice.
 */
export class GaplessSubscription {
  /** The events that came between the subscription and the end of the look at the log: they may be in both. */
  private overlapKeys: Set<string> | null = new Set();
  private isLost = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: SentinelNode,
    /** Since when nobody is subscribed, null while somebody is: wall clock ms. */
    private unsubscribedAt: number | null,
    private readonly onEvent: (event: ClusterEvent) => void,
  ) {}

  /** Until `signal` aborts. */
  run(signal: AbortSignal): Promise<void> {
    const subscription = new SentinelSubscription(this.ctx, this.node, {
      onEvent: (received) => this.handleEvent(received),
      onSubscribed: () => this.catchUp(),
      onLost: (reason) => this.handleDisconnect(reason),
    });
    return subscription.run(signal, RESUBSCRIBE_DELAY_MS);
  }

  private handleEvent({ sentinel, event }: ReceivedSentinelEvent): void {
    this.overlapKeys?.add(getEventKey(event));
    if (isEventForCluster(this.ctx.topology, event))
      this.onEvent({ time: this.ctx.clock.now(), kind: "sentinel", sentinel, event });
  }

  private async catchUp(): Promise<void> {
    const subscribedAt = this.ctx.clock.now();
    const since = this.unsubscribedAt ?? subscribedAt;
    this.unsubscribedAt = null;
    if (this.isLost) this.onEvent({ time: subscribedAt, kind: "back", sentinel: this.node.id });
    this.isLost = false;
    const { overlapKeys } = this;
    for (const missed of await this.readMissedEvents(since, subscribedAt))
      if (missed.kind === "sentinel" && overlapKeys?.has(getEventKey(missed.event)) !== true)
        this.onEvent(missed);
    if (this.overlapKeys === overlapKeys) this.overlapKeys = null;
  }

  private async readMissedEvents(since: number, until: number): Promise<ClusterEvent[]> {
    const lines = await searchLogs(this.ctx, [this.node.id], SENTINEL_EVENT_LINE_PATTERN, since);
    return lines
      .flatMap((line) => parseSentinelLogEvents(this.ctx.topology, line))
      .filter(({ time }) => time >= since && time <= until);
  }

  private handleDisconnect(reason: string): void {
    const time = this.ctx.clock.now();
    this.unsubscribedAt ??= time;
    this.overlapKeys = new Set();
    this.isLost = true;
    this.onEvent({ time, kind: "lost", sentinel: this.node.id, reason });
  }
}

function getEventKey({ channel, raw }: SentinelEvent): string {
  return `${channel} ${raw}`;
}
