import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import { parseBackupCoverage, type BackupCoverage } from "../operations/backup/kept/safety.ts";
import type { Context } from "../operations/context.ts";
import {
  RejectionTracker,
  summarizeSlowCommands,
  type ClientsStatus,
  type SlowCommandSummary,
} from "../operations/examine/clients.ts";
import type { FailoverRecord } from "../operations/history/failovers.ts";
import { readFailovers } from "../operations/history/read-failovers.ts";
import { fetchPrometheusGraphs, InMemoryMetrics, type MetricGraph } from "../operations/monitoring/graphs.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import type { Clock } from "../clock.ts";

/** The data that the pages show beside the cluster itself. */
export interface BackgroundData {
  /** Of the last month. */
  failovers: LoadResult<FailoverRecord[]>;
  clients: LoadResult<ClientsStatus>;
  backups: LoadResult<BackupCoverage>;
  /** Read only while somebody asks for them: it costs more than all the rest. */
  figures: () => LoadResult<RecentMetrics>;
  /** Readings so far: another one may have brought something new. */
  readings: number;
}

/** Of the last hour. */
export interface RecentMetrics {
  graphs: MetricGraph[];
  /** Why they are not from Prometheus; null when they are, or when there is none. */
  prometheusError: string | null;
  slowCommands: SlowCommandSummary[];
}

/** The output of a `vedette` with these words, in a process of its own: the code that speaks to a bucket is larger than the whole console. */
export type CliRunner = (...args: string[]) => Promise<string>;

const MINUTE_MS = 60_000;
const MONTH_MS = 31 * 24 * 60 * MINUTE_MS;

/** Reads it, each at its own pace, while somebody watches. */
export class BackgroundDataLoader {
  private readonly failovers: BackgroundCache<FailoverRecord[]>;
  private readonly clients: BackgroundCache<ClientsStatus>;
  private readonly backups: BackgroundCache<BackupCoverage>;
  private readonly metrics: BackgroundCache<RecentMetrics>;
  private readonly abortController = new AbortController();
  private loadCount = 0;
  private readonly getLatestMetrics = () => this.metrics.getLatest();
  private observed: { snapshot: Snapshot; history: readonly HistoryEvent[] } | null = null;

  constructor(ctx: Context, runCli: CliRunner, getSnapshot: () => Promise<Snapshot>) {
    const { clock } = ctx;
    const createCache = <T>(intervalMs: number, read: () => Promise<T>) =>
      new BackgroundCache(clock, intervalMs, read, () => void this.loadCount++);
    const refusals = new RejectionTracker(ctx);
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
      parseBackupCoverage(await runCli("backup", "list", "--skip-hidden", "--json"), clock.now()),
    );
  }

  close(): void {
    this.abortController.abort();
  }

  getLatest(snapshot: Snapshot, history: readonly HistoryEvent[]): BackgroundData {
    this.observed = { snapshot, history };
    const isBackupEvent = ({ kind }: HistoryEvent) => kind === "backup" || kind === "restore";
    const linkedReplicaCount = snapshot.nodes.filter(({ link }) => link === "up").length;
    return {
      // The logs of all nodes are read for them: only when something has happened, or another node follows.
      failovers: this.failovers.getLatest(`${history.length} ${linkedReplicaCount}`),
      clients: this.clients.getLatest(),
      figures: this.getLatestMetrics,
      backups: this.backups.getLatest(history.findLast(isBackupEvent)?.time),
      readings: this.loadCount,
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

/** The latest reading: null before anything was read, and why where it could not be. */
type LoadResult<T> = { value: T } | { failed: string } | null;

export function getLoadedValue<T>(latest: LoadResult<T>): T | null {
  return latest !== null && "value" in latest ? latest.value : null;
}

/** Something that takes longer to read than a look may: it has a pace of its own, and nobody waits for it. */
class BackgroundCache<T> {
  private last: LoadResult<T> = null;
  private reloadAt = -Infinity;
  private key: unknown;
  private isReading = false;

  /** @param everyMs from the end of one reading to the next one */
  constructor(
    private readonly clock: Clock,
    private readonly intervalMs: number,
    private readonly read: () => Promise<T>,
    private readonly onRead: () => void,
  ) {}

  /** @param key when it is another one than last time, something has happened: it is read again at once */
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
      this.last = { failed: describeError(error) };
    }
    this.reloadAt = this.clock.monotonic() + this.intervalMs;
    this.isReading = false;
    this.onRead();
  }
}
