import type { Topology } from "../config/topology.ts";
import type { Context } from "../engine/context.ts";
import { formatEventJson } from "../features/history/cluster-event.ts";
import { ClusterEventStream } from "../features/history/event-stream.ts";
import {
  buildMonthlyAvailabilityReport,
  formatMonth,
  parseMonthSpan,
  type MonthlyAvailabilityReport,
} from "../features/history/monthly-report.ts";
import { readFailovers } from "../features/history/read-failovers.ts";
import { analyzeKeyPrefixes, type KeyPrefixReport } from "../features/monitoring/key-sample.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import {
  SupplementalConsoleDataLoader,
  type CliRunner,
  type SupplementalConsoleData,
} from "./background-data.ts";
import {
  ClusterPoller,
  describeUnresponsiveNode,
  type UnresponsiveNode,
  type ClusterObservation,
} from "./cluster-poller.ts";

/** All data from which the console pages are rendered, at one point in time. */
export interface ConsolePageModel extends ClusterObservation, SupplementalConsoleData {
  history: HistoryEvent[];
  /** The nodes that have stopped replying since the observation. */
  unresponsive: readonly UnresponsiveNode[];
}

/** The minimum interval between two polls of the cluster. */
const POLL_INTERVAL_MS = 1_000;
/**
 * The interval between liveness checks of the nodes, short enough for a page to show a hung node within a
 * second.
 */
const HEARTBEAT_INTERVAL_MS = 500;
const NO_UNRESPONSIVE_NODES: readonly UnresponsiveNode[] = [];
const KEY_SAMPLE_MAX_AGE_MS = 60_000;

/**
 * Provides the cluster's state to the console. All clients share one observation, and the cluster is polled
 * only on demand.
 */
export class ConsolePageModelProvider {
  private readonly pool = new ConnectionPool();
  private readonly poller: ClusterPoller;
  private readonly renderCache = new WeakMap<ConsolePageModel, Map<unknown, unknown>>();
  private historyCache: { fingerprint: string; events: HistoryEvent[] } = { fingerprint: "", events: [] };
  private lastPoll: { at: number; hasFreshMetrics: boolean; view: Promise<ConsolePageModel> } | null = null;
  private view: ConsolePageModel | null = null;
  private pendingView: Promise<ConsolePageModel> | null = null;
  private keySample: { at: number; prefixes: Promise<KeyPrefixReport> } | null = null;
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
    this.poller = new ClusterPoller(pooled);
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
    const now = this.ctx.clock.monotonic();
    const isReusable =
      this.lastPoll !== null &&
      now - this.lastPoll.at < POLL_INTERVAL_MS &&
      (this.lastPoll.hasFreshMetrics || !needsFreshMetrics);
    if (this.lastPoll === null || !isReusable)
      this.lastPoll = {
        at: now,
        hasFreshMetrics: needsFreshMetrics,
        view: this.buildView(needsFreshMetrics),
      };
    return this.lastPoll.view;
  }

  /**
   * Returns memory usage by key prefix. The result is cached for a minute, because each sample scans keys on
   * a node.
   */
  getKeyPrefixes(): Promise<KeyPrefixReport> {
    const now = this.ctx.clock.monotonic();
    if (this.keySample === null || now - this.keySample.at >= KEY_SAMPLE_MAX_AGE_MS)
      this.keySample = { at: now, prefixes: analyzeKeyPrefixes(this.ctx) };
    return this.keySample.prefixes;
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
   * Yields the current view and then one view per heartbeat, until `signal` aborts. All callers share the
   * same heartbeat.
   */
  async *follow(signal: AbortSignal): AsyncGenerator<ConsolePageModel> {
    yield await this.getView();
    while (!signal.aborted)
      yield await (this.pendingView ??= this.waitForNextView().finally(() => (this.pendingView = null)));
  }

  /** Renders a page for a view. The result is cached, so all clients of the same page share one rendering. */
  async renderCached(
    render: (topology: Topology, view: ConsolePageModel) => unknown,
    view: ConsolePageModel,
  ): Promise<string> {
    const renderedPages = this.renderCache.get(view) ?? new Map<unknown, unknown>();
    this.renderCache.set(view, renderedPages);
    if (!renderedPages.has(render)) renderedPages.set(render, render(this.ctx.topology, view));
    return String(await renderedPages.get(render));
  }

  /** Yields the cluster's new events as JSON until `signal` aborts. All callers share one subscription per Sentinel. */
  events(signal: AbortSignal): AsyncIterable<string> {
    return this.feed.subscribe(signal);
  }

  close(): void {
    this.backgroundData.close();
    this.pool.close();
  }

  /**
   * Waits one heartbeat and returns the next view. If nodes stop replying, returns the previous view with
   * those nodes marked instead of waiting for the observation.
   */
  private async waitForNextView(): Promise<ConsolePageModel> {
    await this.ctx.clock.sleep(HEARTBEAT_INTERVAL_MS);
    const previousPoll = this.lastPoll;
    const next = this.getView();
    const answered = this.lastPoll === previousPoll ? this.poller.pingNodes() : next;
    const unresponsive = await Promise.race([
      answered.then(() => NO_UNRESPONSIVE_NODES),
      this.poller.findUnresponsiveNodes(),
    ]);
    return unresponsive.length === 0 || this.view === null
      ? next
      : withUnresponsiveNodes(this.view, unresponsive);
  }

  /**
   * Returns the cluster's history. It can be long, so it is read again only when its last entry has changed.
   */
  private async loadHistory(): Promise<HistoryEvent[]> {
    const { store } = this.ctx.runtime;
    const fingerprint = JSON.stringify(await store.followHistory().tail(1));
    if (this.historyCache.fingerprint !== fingerprint)
      this.historyCache = { fingerprint, events: await store.readHistory() };
    return this.historyCache.events;
  }

  private async buildView(needsFreshMetrics: boolean): Promise<ConsolePageModel> {
    const [observation, history] = await Promise.all([
      needsFreshMetrics ? this.poller.observeFully() : this.poller.poll(),
      this.loadHistory(),
    ]);
    const view = {
      ...observation,
      history,
      unresponsive: NO_UNRESPONSIVE_NODES,
      ...this.backgroundData.getLatest(observation.snapshot, history),
    };
    const { view: previous } = this;
    const isNew =
      previous === null ||
      Object.entries(view).some(([name, value]) => previous[name as keyof ConsolePageModel] !== value);
    return isNew ? (this.view = view) : previous;
  }
}

/**
 * Returns a copy of the view with the unresponsive nodes. If the master is one of them, write availability
 * becomes unknown.
 */
function withUnresponsiveNodes(
  view: ConsolePageModel,
  unresponsive: readonly UnresponsiveNode[],
): ConsolePageModel {
  const master = unresponsive.find(({ node }) => node === view.snapshot.master?.node);
  if (master === undefined) return { ...view, unresponsive };
  const reason = `the master ${master.node} ${describeUnresponsiveNode(master)}`;
  return {
    ...view,
    unresponsive,
    writes: { ok: null, reason, since: null, latencyMs: null, node: null, cause: null },
  };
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
