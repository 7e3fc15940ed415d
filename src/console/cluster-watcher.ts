import { EndpointWatcher } from "../engine/endpoint-watcher.ts";
import { formatAdvice } from "../base/program-name.ts";
import { vedette } from "../base/remedy.ts";
import type { Availability } from "../cluster/availability/availability.ts";
import type { Context } from "../engine/context.ts";
import { probeWriteAvailability } from "../engine/probe-availability.ts";
import { formatEventJson } from "../features/history/cluster-event.ts";
import { ClusterEventStream } from "../features/history/event-stream.ts";
import {
  buildMonthlyAvailabilityReport,
  formatMonth,
  parseMonthSpan,
  type MonthlyAvailabilityReport,
} from "../features/history/monthly-report.ts";
import { readFailovers } from "../features/history/read-failovers.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import {
  SupplementalConsoleDataLoader,
  type CliRunner,
  type RefreshablePart,
  type SupplementalConsoleData,
} from "./background-data.ts";
import {
  ClusterPoller,
  UNRESPONSIVE_AFTER_MS,
  type UnresponsiveNode,
  type ClusterObservation,
} from "./cluster-poller.ts";
import { getExpectations } from "../cluster/expectations.ts";
import { WriteWatcher } from "./write-watcher.ts";

/** All data from which the console pages are rendered, at one point in time. */
export interface ConsolePageModel extends ClusterObservation, SupplementalConsoleData {
  history: HistoryEvent[];
  /** The nodes that have stopped replying since the observation. */
  unresponsive: readonly UnresponsiveNode[];
  /** True if no poll has completed recently, so that the snapshot no longer shows the state of the nodes. */
  isExpired: boolean;
}

/** The minimum interval between two polls of the cluster. It is halved while writes are not known to work. */
const POLL_INTERVAL_MS = 1_000;
/** The interval between pings and write probes, short enough for a page to show a hung node within a second. */
const PROBE_INTERVAL_MS = 500;
/** How often an open page is checked for changes. The check does no I/O. */
const FOLLOW_INTERVAL_MS = 250;
/** A page request waits this long for a poll if the last view is older than that. */
const PAGE_WAIT_MS = 1_500;
/** How long a page request and an API request wait for supplemental data. */
const REFRESH_WAIT_MS = { page: 1_500, api: 30_000 };
/** After this long without a completed poll, all answers and the state of every node are unknown. */
const VIEW_MAX_AGE_MS = 5_000;
const REPLY_READ_GRACE_MS = 10;
const NO_UNRESPONSIVE_NODES: readonly UnresponsiveNode[] = [];
/** A full history has ten times as many events, and does not fit in the console's heap. */
const MAX_HISTORY_EVENTS = 10_000;
/** On plain hosts, another host's event can arrive after later ones. */
const FINGERPRINT_EVENTS = 20;

const UNKNOWN = {
  ok: null,
  reason: `the console cannot observe the cluster; run ${formatAdvice(vedette`status`)}`,
};
const UNKNOWN_AVAILABILITY: Availability = {
  writes: { ...UNKNOWN, node: null, cause: null, since: null, latencyMs: null },
  discovery: UNKNOWN,
  failover: UNKNOWN,
};

interface Poll {
  /** When the poll started (monotonic ms). */
  at: number;
  hasFreshMetrics: boolean;
  isRunning: boolean;
  view: Promise<ConsolePageModel>;
}

/**
 * Provides the cluster's state to the console. All clients share one observation, and the cluster is polled
 * only on demand.
 */
export class ConsolePageModelProvider {
  private readonly pool = new ConnectionPool();
  private readonly endpoints: EndpointWatcher;
  private readonly poller: ClusterPoller;
  /** A paused write blocks its connection, so the write probes do not share theirs with the observations. */
  private readonly writePool = new ConnectionPool();
  private readonly writeWatcher: WriteWatcher;
  private historyCache: { fingerprint: string; events: HistoryEvent[] } = { fingerprint: "", events: [] };
  private lastPoll: Poll | null = null;
  /** The newest completed poll: its view, and when it started and ended (monotonic ms). */
  private latest: { view: ConsolePageModel; startedAt: number; endedAt: number } | null = null;
  private liveView: ConsolePageModel | null = null;
  private probes = { at: -Infinity, done: Promise.resolve() };
  private readonly backgroundData: SupplementalConsoleDataLoader;
  private readonly feed = new EventFeed(async (signal, publish) => {
    const stream = new ClusterEventStream(this.ctx);
    await stream.readRecent(0, () => false); // skips past events
    await stream.follow(signal, (event) => publish(formatEventJson(event)));
  });

  constructor(
    private readonly ctx: Context,
    runCli: CliRunner,
  ) {
    const pooled = { ...ctx, pool: this.pool };
    this.endpoints = new EndpointWatcher(ctx);
    this.poller = new ClusterPoller(pooled, this.endpoints);
    this.writeWatcher = new WriteWatcher(ctx.clock, (snapshot) =>
      probeWriteAvailability({ ...ctx, pool: this.writePool }, snapshot),
    );
    this.backgroundData = new SupplementalConsoleDataLoader(pooled, runCli, () =>
      this.poller.getRecentSnapshot(),
    );
  }

  /**
   * Returns a view of the cluster that is at most one second old. The same object is returned as long as
   * nothing has changed.
   * @param needsFreshMetrics requires the metrics in the view to be at most one second old as well
   */
  getView(needsFreshMetrics = false): Promise<ConsolePageModel> {
    const [at, last] = [this.ctx.clock.monotonic(), this.lastPoll];
    const intervalMs = this.latest?.view.writes.ok === true ? POLL_INTERVAL_MS : POLL_INTERVAL_MS / 2;
    const isCurrent = last !== null && (last.isRunning || at - last.at < intervalMs);
    if (isCurrent && (last.hasFreshMetrics || !needsFreshMetrics)) return last.view;
    const view = this.buildView(at, needsFreshMetrics).finally(() => (poll.isRunning = false));
    const poll: Poll = (this.lastPoll = { at, hasFreshMetrics: needsFreshMetrics, isRunning: true, view });
    return view;
  }

  /**
   * Returns the view for a page. Unlike `getView`, it does not wait for hung nodes: it marks them, and reports
   * the answers that they leave open as unknown.
   * @param part data that is loaded again for this request. If that is slow, the page gets it as an update.
   */
  async getLiveView(part?: RefreshablePart): Promise<ConsolePageModel> {
    const { clock } = this.ctx;
    const isRecent = this.latest !== null && clock.monotonic() - this.latest.endedAt < PAGE_WAIT_MS;
    await Promise.race([this.refresh(), clock.sleep(isRecent ? UNRESPONSIVE_AFTER_MS : PAGE_WAIT_MS)]);
    if (part === undefined) return this.buildLiveView();
    await this.waitForRefresh(part, REFRESH_WAIT_MS.page);
    return this.addLatestData(await this.buildLiveView());
  }

  /** Returns false if the last poll found a cluster that refuses operator actions. It does not poll. */
  allowsActions(): boolean {
    return this.latest === null || getExpectations(this.latest.view.snapshot).actions;
  }

  /** Returns a view in which `part` is current, or null if loading it takes too long. */
  async getRefreshedView(part: RefreshablePart): Promise<ConsolePageModel | null> {
    const view = await this.getView();
    return (await this.waitForRefresh(part, REFRESH_WAIT_MS.api)) ? this.addLatestData(view) : null;
  }

  /**
   * Returns the report data for a month such as `2026-12`, by default the current one. Returns null if the
   * month is invalid.
   */
  async getMonthReport(month: string | undefined): Promise<MonthlyAvailabilityReport | null> {
    const { snapshot, history } = await this.getView();
    const span = parseMonthSpan(month ?? formatMonth(snapshot.observedAt));
    if (span === null) return null;
    return buildMonthlyAvailabilityReport(
      snapshot,
      history,
      await readFailovers(this.ctx, history, span.fromMs),
      span,
    );
  }

  /**
   * Yields the live view several times per second, until `signal` aborts. The same object is yielded as long
   * as nothing has changed.
   */
  async *follow(signal: AbortSignal): AsyncGenerator<ConsolePageModel> {
    yield await this.getLiveView();
    while (!signal.aborted) {
      // If polls keep failing, the view expires and its answers become unknown.
      this.refresh().catch(() => {});
      await this.ctx.clock.sleep(FOLLOW_INTERVAL_MS);
      yield await this.buildLiveView();
    }
  }

  /** Yields the cluster's new events as JSON until `signal` aborts. All callers share one subscription per Sentinel. */
  events(signal: AbortSignal): AsyncIterable<string> {
    return this.feed.subscribe(signal);
  }

  close(): void {
    this.backgroundData.close();
    this.endpoints.close();
    this.pool.close();
    this.writePool.close();
  }

  /** Returns false if the part is still loading after `timeoutMs`. */
  private async waitForRefresh(part: RefreshablePart, timeoutMs: number): Promise<boolean> {
    const done = new AbortController();
    const refreshed = this.backgroundData.refresh[part]().then(() => true);
    const timedOut = this.ctx.clock.sleep(timeoutMs, done.signal).then(() => false);
    return Promise.race([refreshed, timedOut]).finally(() => done.abort());
  }

  private addLatestData(view: ConsolePageModel): ConsolePageModel {
    const { snapshot, history } = this.latest?.view ?? view;
    return { ...view, ...this.backgroundData.getLatest(snapshot, history) };
  }

  /** Starts the poll, the pings and the write probe if they are due, and waits for them. */
  private async refresh(): Promise<void> {
    const at = this.ctx.clock.monotonic();
    const polled = this.getView();
    if (this.latest !== null && at - this.probes.at >= PROBE_INTERVAL_MS) {
      const probes = [this.poller.pingNodes(), this.writeWatcher.probe(this.latest.view)];
      this.probes = { at, done: Promise.all(probes).then(() => {}) };
    }
    await Promise.all([polled, this.probes.done]);
  }

  /** Combines the last completed poll with what the pings and write probes have found since. */
  private async buildLiveView(): Promise<ConsolePageModel> {
    if (this.latest === null) return this.getView();
    const { clock } = this.ctx;
    // If this process was the busy one, the replies have already arrived and only need to be read.
    if (this.poller.listUnresponsiveNodes().length > 0 || this.writeWatcher.isOverdue())
      await clock.sleep(REPLY_READ_GRACE_MS);
    const { view, endedAt } = this.latest;
    const unresponsive = this.poller.listUnresponsiveNodes();
    const isExpired = clock.monotonic() - endedAt > VIEW_MAX_AGE_MS;
    const next = {
      ...view,
      unresponsive: unresponsive.length === 0 ? NO_UNRESPONSIVE_NODES : unresponsive,
      writes: this.writeWatcher.getAnswer(view.writes, endedAt),
      isExpired,
      ...(isExpired && UNKNOWN_AVAILABILITY),
    };
    return (this.liveView = reuseIfEqual(this.liveView, next));
  }

  /**
   * Returns the newest events of the cluster's history. They are read again only when the last few have changed.
   */
  private async loadHistory(): Promise<HistoryEvent[]> {
    const { store } = this.ctx.runtime;
    const fingerprint = JSON.stringify(await store.followHistory().tail(FINGERPRINT_EVENTS));
    if (this.historyCache.fingerprint !== fingerprint)
      this.historyCache = { fingerprint, events: await store.followHistory().tail(MAX_HISTORY_EVENTS) };
    return this.historyCache.events;
  }

  private async buildView(startedAt: number, needsFreshMetrics: boolean): Promise<ConsolePageModel> {
    const history = await this.loadHistory();
    // An operation can change what the fingerprint does not cover, such as a failover pause.
    const hasNewEvents = this.latest !== null && history !== this.latest.view.history;
    const observation = await (needsFreshMetrics || hasNewEvents
      ? this.poller.observeFully()
      : this.poller.poll());
    const view = reuseIfEqual(this.latest?.view ?? null, {
      ...observation,
      history,
      unresponsive: NO_UNRESPONSIVE_NODES,
      isExpired: false,
      ...this.backgroundData.getLatest(observation.snapshot, history),
    });
    if (this.latest === null || startedAt >= this.latest.startedAt)
      this.latest = { view, startedAt, endedAt: this.ctx.clock.monotonic() };
    return view;
  }
}

/** Returns `previous` if its fields are identical to those of `next`, so that its pages are not rendered again. */
function reuseIfEqual(previous: ConsolePageModel | null, next: ConsolePageModel): ConsolePageModel {
  if (previous === null) return next;
  const isEqual = Object.entries(next).every(
    ([name, value]) => previous[name as keyof ConsolePageModel] === value,
  );
  return isEqual ? previous : next;
}

/** A subscriber that is this many events behind is disconnected. */
export const MAX_SUBSCRIBER_BACKLOG_EVENTS = 1_000;

/** Reports events to `publish` until `signal` aborts. */
export type EventSource = (signal: AbortSignal, publish: (event: string) => void) => Promise<void>;

interface Subscriber {
  backlog: string[];
  wake: () => void;
}

/** Shares one event source among all subscribers. The source runs only while there is a subscriber. */
export class EventFeed {
  private readonly subscribers = new Set<Subscriber>();
  private running: AbortController | null = null;

  constructor(private readonly source: EventSource) {}

  /** Yields new events until `signal` aborts, the source fails, or the caller falls too far behind. */
  async *subscribe(signal: AbortSignal): AsyncGenerator<string> {
    if (signal.aborted) return;
    const subscriber: Subscriber = { backlog: [], wake: () => {} };
    const remove = () => this.remove(subscriber);
    signal.addEventListener("abort", remove);
    this.subscribers.add(subscriber);
    if (this.running === null) void this.run();
    try {
      while (this.subscribers.has(subscriber)) {
        const event = subscriber.backlog.shift();
        if (event === undefined) await new Promise<void>((resolve) => (subscriber.wake = resolve));
        else yield event;
      }
    } finally {
      signal.removeEventListener("abort", remove);
      remove();
    }
  }

  /** Waits for a stopped source before it starts the next one, so reconnecting clients cannot multiply the work. */
  private async run(): Promise<void> {
    while (this.subscribers.size > 0) {
      const { signal } = (this.running = new AbortController());
      // After a failure the streams close and the clients reconnect.
      await this.source(signal, (event) => this.publish(event)).catch(() => {});
      if (!signal.aborted) for (const subscriber of this.subscribers) this.remove(subscriber);
    }
    this.running = null;
  }

  private publish(event: string): void {
    for (const subscriber of this.subscribers) {
      if (subscriber.backlog.push(event) > MAX_SUBSCRIBER_BACKLOG_EVENTS) this.remove(subscriber);
      subscriber.wake();
    }
  }

  private remove(subscriber: Subscriber): void {
    this.subscribers.delete(subscriber);
    subscriber.backlog = [];
    subscriber.wake();
    if (this.subscribers.size === 0) this.running?.abort();
  }
}
