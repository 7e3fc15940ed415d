import {
  EventReorderBuffer,
  toClusterEvent,
  parseSentinelLogEvents,
  type ClusterEvent,
} from "./cluster-event.ts";
import type { Context } from "../../engine/context.ts";
import { searchLogs } from "./cluster-logs.ts";
import type { HistoryReader } from "../../state/cluster-store.ts";
import { SENTINEL_EVENT_LINE_PATTERN } from "./failover-logs.ts";
import type { SentinelEvent } from "../../redis/sentinel-events.ts";
import type { SentinelNode } from "../../config/topology.ts";
import {
  isEventForCluster,
  SentinelSubscription,
  type ReceivedSentinelEvent,
} from "../../engine/sentinel-subscription.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

const FLUSH_INTERVAL_MS = 50;
const HISTORY_POLL_INTERVAL_MS = 250;
/**
 * Events are delayed by this long so that they can be sorted: Sentinel events arrive immediately, but the
 * history is polled.
 */
const REORDER_DELAY_MS = 400;
/** The delay on plain hosts, where a poll can reuse an earlier fetch, or wait 1 s for a silent host. */
const HOSTS_REORDER_DELAY_MS = 1_600;

/** The stream of all events of one cluster: the events of every Sentinel, and new history entries. */
export class ClusterEventStream {
  private readonly history: HistoryReader;
  /**
   * Creation time of the stream (Unix ms). `ClusterEventStream.follow` delivers Sentinel events from this time on,
   * and `ClusterEventStream.readRecent` returns earlier ones.
   */
  private readonly startedAt: number;

  constructor(private readonly ctx: Context) {
    this.history = ctx.runtime.store.followHistory();
    this.startedAt = ctx.clock.now();
  }

  /**
   * Returns the last `count` past events that pass the filter, oldest first. Call it once, before
   * `ClusterEventStream.follow`.
   * @param shouldInclude the filter; it is called for each event in time order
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

  /** Delivers new events in time order until `signal` aborts. Throws if a log cannot be read. */
  async follow(signal: AbortSignal, onEvent: (event: ClusterEvent) => void): Promise<void> {
    // If one task throws, abort the others. Otherwise they would keep the process alive after it has reported
    // the error.
    const controller = new AbortController();
    const stopSignal = AbortSignal.any([signal, controller.signal]);
    const buffer = new EventReorderBuffer(
      RUNTIME_TRAITS[this.ctx.topology.runtime].replicatesState ? HOSTS_REORDER_DELAY_MS : REORDER_DELAY_MS,
    );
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
          new GaplessSentinelSubscription(this.ctx, node, this.startedAt, enqueue).run(stopSignal),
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
 * Delivers every event of one Sentinel exactly once. Events published while there was no subscription are
 * read from the Sentinel's log.
 */
export class GaplessSentinelSubscription {
  /**
   * Keys of the events received between subscribing and finishing the log read. The log may contain them too.
   * Null once the log has been read.
   */
  private overlapKeys: Set<string> | null = new Set();
  private isLost = false;

  constructor(
    private readonly ctx: Context,
    private readonly node: SentinelNode,
    /** Start of the current period without a subscription (Unix ms), or null while subscribed. */
    private unsubscribedAt: number | null,
    private readonly onEvent: (event: ClusterEvent) => void,
  ) {}

  /** Keeps the subscription open until `signal` aborts. */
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
    if (this.isLost) this.onEvent({ time: subscribedAt, kind: "reconnected", sentinel: this.node.id });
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
