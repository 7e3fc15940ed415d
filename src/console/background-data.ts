import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError, VedetteError } from "../base/errors.ts";
import { parseBackupList, type BackupList } from "../data/catalog/backup-coverage.ts";
import { readSafetyCopyCatalog, type SafetyCopyCatalog } from "../data/copies/copy-catalog.ts";
import type { Context } from "../engine/context.ts";
import {
  ClientRejectionTracker,
  summarizeSlowCommands,
  type RecentClientErrors,
  type RecentSlowCommands,
} from "../features/diagnostics/doctor/collect/client-activity.ts";
import type { ReconstructedFailover } from "../features/history/failover-history.ts";
import { readFailovers } from "../features/history/read-failovers.ts";
import {
  fetchPrometheusGraphs,
  InMemoryMetrics,
  type MetricGraph,
} from "../features/monitoring/metric-graphs.ts";
import { fetchClusterAlerts, type ActiveAlert } from "../features/monitoring/prometheus-api.ts";
import { ActivitySampler } from "../features/resource-usage/activity/sample-activity.ts";
import { collectTopReport, type TopReport } from "../features/resource-usage/top-report.ts";
import { HOUR_MS } from "../base/units.ts";
import type { ClusterNode, NodeId } from "../config/topology.ts";
import { readNodeActivity, type NodeActivity } from "./node-activity.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import type { Clock } from "../base/clock.ts";
import { BackgroundCache, type LoadResult } from "./background-cache.ts";

/** The data that console pages show in addition to the cluster status. It is loaded in the background. */
export interface SupplementalConsoleData {
  /** The failovers of the last 31 days. */
  failovers: LoadResult<ReconstructedFailover[]>;
  clients: LoadResult<RecentClientErrors>;
  // The remaining data is loaded only while a page asks for it.
  /** @param intervalMs how often the page needs a new list; each one starts a process and reads the backup store */
  getBackups: (intervalMs?: number) => LoadResult<BackupList>;
  /** @param rangeMs one of a few fixed values, because each has its own cache; the default is an hour */
  getMetrics: (rangeMs?: number) => LoadResult<RecentMetrics>;
  getAlerts: () => LoadResult<ActiveAlert[]>;
  getSafetyCopies: () => LoadResult<SafetyCopyCatalog>;
  getTop: () => LoadResult<TopReport>;
  getNodeActivity: (node: ClusterNode) => LoadResult<NodeActivity>;
  /** Changes when a load has completed or may be due, so that pages are rendered again. */
  revision: string;
}

/** A part of the supplemental data for which a request can wait. `backups` includes the safety copies. */
export type RefreshablePart = "failovers" | "clients" | "backups" | "metrics" | "top";

/** The metric graphs of a time range, and the slow commands of the last hour. */
export interface RecentMetrics extends RecentSlowCommands {
  graphs: MetricGraph[];
  /** Why the Prometheus query failed and what to do. Null if it succeeded or Prometheus is not configured. */
  prometheusError: string | null;
}

/**
 * Runs `vedette` with the given arguments in a child process and returns its output. This keeps the object
 * storage client, which is larger than the entire console, out of the console's process.
 */
export type CliRunner = (...args: string[]) => Promise<string>;

const MINUTE_MS = 60_000;
/** The shortest reload interval. */
const ON_DEMAND_INTERVAL_MS = 5_000;
const MONTH_MS = 31 * 24 * 60 * MINUTE_MS;

/**
 * Loads the supplemental data for the console pages. Each part is refreshed at its own interval, and only
 * while a page is open.
 */
export class SupplementalConsoleDataLoader {
  private readonly failovers: BackgroundCache<ReconstructedFailover[]>;
  private readonly clients: BackgroundCache<RecentClientErrors>;
  private readonly backups: BackgroundCache<BackupList>;
  private readonly onDemand: Pick<
    SupplementalConsoleData,
    "getBackups" | "getMetrics" | "getAlerts" | "getSafetyCopies" | "getTop" | "getNodeActivity"
  >;
  /** Each function waits until its part is current. */
  readonly refresh: Record<RefreshablePart, () => Promise<unknown>>;
  private readonly clock: Clock;
  private readonly abortController = new AbortController();
  private loadCount = 0;
  private observed: { snapshot: Snapshot; history: readonly HistoryEvent[] } | null = null;

  constructor(ctx: Context, runCli: CliRunner, getSnapshot: () => Promise<Snapshot>) {
    const clock = (this.clock = ctx.clock);
    const createCache = <T>(intervalMs: number, read: () => Promise<T>) =>
      new BackgroundCache<T>(
        clock,
        intervalMs,
        () => captureLoadResult(read),
        () => void this.loadCount++,
      );
    const refusals = new ClientRejectionTracker(ctx);
    this.failovers = createCache(Infinity, () =>
      readFailovers(ctx, this.observed?.history ?? [], clock.now() - MONTH_MS),
    );
    this.clients = createCache(15_000, () =>
      refusals.poll(this.observed?.snapshot ?? { nodes: [], master: null }),
    );
    const { prometheus } = ctx.topology.monitoring ?? { prometheus: null };
    const lastHour = prometheus === null ? new InMemoryMetrics(ctx, getSnapshot) : null;
    void lastHour?.run(this.abortController.signal);
    this.backups = createCache(15_000, async () =>
      parseBackupList(await runCli("backup", "list", "--skip-hidden", "--json"), clock.now()),
    );
    const loadMetrics = async (rangeMs: number): Promise<RecentMetrics> => ({
      ...(lastHour === null
        ? await loadPrometheusGraphs(ctx, rangeMs)
        : { graphs: lastHour.getGraphs(), prometheusError: null }),
      ...(await summarizeSlowCommands(ctx)),
    });
    const metrics = new Map<number, BackgroundCache<RecentMetrics>>();
    const activity = new Map<NodeId, BackgroundCache<NodeActivity>>();
    const alerts = createCache(ON_DEMAND_INTERVAL_MS, () => fetchClusterAlerts(ctx));
    // Listing the copies runs commands in each container.
    const safetyCopies = createCache(30_000, () => readSafetyCopyCatalog(ctx));
    const sampler = new ActivitySampler(ctx);
    const top = createCache(ON_DEMAND_INTERVAL_MS, async () =>
      collectTopReport(ctx, await getSnapshot(), sampler),
    );
    const getCache = <K, T>(
      caches: Map<K, BackgroundCache<T>>,
      key: K,
      intervalMs: number,
      read: () => Promise<T>,
    ) => caches.getOrInsertComputed(key, () => createCache(intervalMs, read));
    const getMetricsCache = (rangeMs = HOUR_MS) =>
      getCache(metrics, rangeMs, 15_000, () => loadMetrics(rangeMs));
    this.refresh = {
      failovers: () => this.failovers.refresh(),
      clients: () => this.clients.refresh(),
      // A verification, another cluster or a lifecycle rule changes the store without a history event.
      backups: () => {
        void safetyCopies.refresh(0);
        return this.backups.refresh(0);
      },
      metrics: () => getMetricsCache().refresh(),
      top: () => top.refresh(),
    };
    this.onDemand = {
      getBackups: (intervalMs) => this.backups.get(intervalMs),
      getMetrics: (rangeMs) => getMetricsCache(rangeMs).get(),
      getAlerts: () => alerts.get(),
      getSafetyCopies: () => safetyCopies.get(),
      getTop: () => top.get(),
      getNodeActivity: (node) =>
        getCache(activity, node.id, ON_DEMAND_INTERVAL_MS, () => readNodeActivity(ctx, node)).get(),
    };
  }

  close(): void {
    this.abortController.abort();
  }

  getLatest(snapshot: Snapshot, history: readonly HistoryEvent[]): SupplementalConsoleData {
    this.observed = { snapshot, history };
    const isBackupEvent = ({ kind, operation }: HistoryEvent) =>
      // The deletion of a backup is recorded as an operation without a name.
      (kind === "operation" && operation === undefined) ||
      ["backup", "restore", "archive-gap", "archive-damage", "missing-backups"].includes(kind);
    const linkedReplicaCount = snapshot.nodes.filter(({ link }) => link === "up").length;
    // Loading failovers reads the logs of all nodes, so reload only when the history grows or the number of
    // connected replicas changes.
    this.failovers.setKey(`${history.length} ${history.at(-1)?.time} ${linkedReplicaCount}`);
    this.backups.setKey(history.findLast(isBackupEvent)?.time);
    return {
      failovers: this.failovers.get(),
      clients: this.clients.get(),
      ...this.onDemand,
      revision: `${this.loadCount} ${Math.floor(this.clock.monotonic() / ON_DEMAND_INTERVAL_MS)}`,
    };
  }
}

async function loadPrometheusGraphs(
  ctx: Context,
  rangeMs: number,
): Promise<Pick<RecentMetrics, "graphs" | "prometheusError">> {
  try {
    return { graphs: await fetchPrometheusGraphs(ctx, rangeMs), prometheusError: null };
  } catch (error) {
    return { graphs: [], prometheusError: describeLoadError(error) };
  }
}

async function captureLoadResult<T>(read: () => Promise<T>): Promise<{ value: T } | { error: string }> {
  try {
    return { value: await read() };
  } catch (error) {
    return { error: describeLoadError(error) };
  }
}

/** Describes an error, followed by the suggested next step if it has one. */
function describeLoadError(error: unknown): string {
  const next = error instanceof VedetteError ? error.next : null;
  return next === null ? describeError(error) : `${describeError(error)}; ${next}`;
}

/** Returns the value of a background load, or null if the load failed or has not completed yet. */
export function getLoadedValue<T>(latest: LoadResult<T>): T | null {
  return latest !== null && "value" in latest ? latest.value : null;
}
