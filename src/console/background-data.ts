import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../base/errors.ts";
import {
  parseRecoveryPointSummary,
  type RecoveryPointSummary,
} from "../features/backup/catalog/backup-coverage.ts";
import type { Context } from "../engine/context.ts";
import {
  ClientRejectionTracker,
  summarizeSlowCommands,
  type ClientErrorDiagnostics,
  type SlowCommandSummary,
} from "../features/diagnostics/doctor/collect/client-activity.ts";
import type { ReconstructedFailover } from "../features/history/failover-history.ts";
import { readFailovers } from "../features/history/read-failovers.ts";
import {
  fetchPrometheusGraphs,
  InMemoryMetrics,
  type MetricGraph,
} from "../features/monitoring/metric-graphs.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import type { Clock } from "../base/clock.ts";

/** The data that console pages show in addition to the cluster status. It is loaded in the background. */
export interface SupplementalConsoleData {
  /** The failovers of the last 31 days. */
  failovers: LoadResult<ReconstructedFailover[]>;
  clients: LoadResult<ClientErrorDiagnostics>;
  backups: LoadResult<RecoveryPointSummary>;
  /**
   * Returns the latest metrics. They are loaded only on demand, because they cost more than all other data
   * together.
   */
  getMetrics: () => LoadResult<RecentMetrics>;
  /** The number of completed loads. When it changes, the data may have changed. */
  loadCount: number;
}

/** The metric graphs and slow commands of the last hour. */
export interface RecentMetrics {
  graphs: MetricGraph[];
  /** The reason why the Prometheus query failed. Null if it succeeded or Prometheus is not configured. */
  prometheusError: string | null;
  slowCommands: SlowCommandSummary[];
}

/**
 * Runs `vedette` with the given arguments in a child process and returns its output. This keeps the object
 * storage client, which is larger than the entire console, out of the console's process.
 */
export type CliRunner = (...args: string[]) => Promise<string>;

const MINUTE_MS = 60_000;
const MONTH_MS = 31 * 24 * 60 * MINUTE_MS;

/**
 * Loads failovers, client problems, backups and metrics for the console pages. Each is refreshed at its own
 * interval, and only while a page is open.
 */
export class SupplementalConsoleDataLoader {
  private readonly failovers: BackgroundCache<ReconstructedFailover[]>;
  private readonly clients: BackgroundCache<ClientErrorDiagnostics>;
  private readonly backups: BackgroundCache<RecoveryPointSummary>;
  private readonly metrics: BackgroundCache<RecentMetrics>;
  private readonly abortController = new AbortController();
  private loadCount = 0;
  private readonly getLatestMetrics = () => this.metrics.getLatest();
  private observed: { snapshot: Snapshot; history: readonly HistoryEvent[] } | null = null;

  constructor(ctx: Context, runCli: CliRunner, getSnapshot: () => Promise<Snapshot>) {
    const { clock } = ctx;
    const createCache = <T>(intervalMs: number, read: () => Promise<T>) =>
      new BackgroundCache(clock, intervalMs, read, () => void this.loadCount++);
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
    this.metrics = createCache(30_000, async () => ({
      ...(lastHour === null
        ? await loadPrometheusGraphs(ctx)
        : { graphs: lastHour.getGraphs(), prometheusError: null }),
      slowCommands: await summarizeSlowCommands(ctx),
    }));
    this.backups = createCache(10 * MINUTE_MS, async () =>
      parseRecoveryPointSummary(await runCli("backup", "list", "--skip-hidden", "--json"), clock.now()),
    );
  }

  close(): void {
    this.abortController.abort();
  }

  getLatest(snapshot: Snapshot, history: readonly HistoryEvent[]): SupplementalConsoleData {
    this.observed = { snapshot, history };
    const isBackupEvent = ({ kind }: HistoryEvent) => kind === "backup" || kind === "restore";
    const linkedReplicaCount = snapshot.nodes.filter(({ link }) => link === "up").length;
    return {
      // Loading failovers reads the logs of all nodes, so reload only when the history grows or the number of
      // connected replicas changes.
      failovers: this.failovers.getLatest(`${history.length} ${linkedReplicaCount}`),
      clients: this.clients.getLatest(),
      getMetrics: this.getLatestMetrics,
      backups: this.backups.getLatest(history.findLast(isBackupEvent)?.time),
      loadCount: this.loadCount,
    };
  }
}

async function loadPrometheusGraphs(
  ctx: Context,
): Promise<Pick<RecentMetrics, "graphs" | "prometheusError">> {
  try {
    return { graphs: await fetchPrometheusGraphs(ctx), prometheusError: null };
  } catch (error) {
    return { graphs: [], prometheusError: describeError(error) };
  }
}

/**
 * The result of the latest background load: a value, an error message, or null before the first load
 * completes.
 */
type LoadResult<T> = { value: T } | { error: string } | null;

/** Returns the value of a background load, or null if the load failed or has not completed yet. */
export function getLoadedValue<T>(latest: LoadResult<T>): T | null {
  return latest !== null && "value" in latest ? latest.value : null;
}

/**
 * Caches a value that is too slow to load during a cluster observation. It reloads in the background at its
 * own interval, so callers never wait.
 */
class BackgroundCache<T> {
  private last: LoadResult<T> = null;
  private reloadAt = -Infinity;
  private key: unknown;
  private isReading = false;

  /** @param intervalMs the time from the end of one load to the start of the next */
  constructor(
    private readonly clock: Clock,
    private readonly intervalMs: number,
    private readonly read: () => Promise<T>,
    private readonly onRead: () => void,
  ) {}

  /**
   * Returns the cached result, and starts a reload if the interval has elapsed.
   * @param key a value that differs from the key of the previous load triggers a reload immediately
   */
  getLatest(key: unknown = null): LoadResult<T> {
    if (!this.isReading && (this.clock.monotonic() >= this.reloadAt || key !== this.key))
      void this.reload(key);
    return this.last;
  }

  private async reload(key: unknown): Promise<void> {
    this.isReading = true;
    this.key = key;
    try {
      this.last = { value: await this.read() };
    } catch (error) {
      this.last = { error: describeError(error) };
    }
    this.reloadAt = this.clock.monotonic() + this.intervalMs;
    this.isReading = false;
    this.onRead();
  }
}
