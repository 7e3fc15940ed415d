import type { Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { keptIn, type BackupsKept } from "../operations/backup/kept/safety.ts";
import type { Context } from "../operations/context.ts";
import { RefusalWatch, slowCommands, type ClientsSeen, type SlowSum } from "../operations/examine/clients.ts";
import type { Failover } from "../operations/history/failovers.ts";
import { readFailovers } from "../operations/history/read-failovers.ts";
import { graphsOfPrometheus, LastHour, type Graph } from "../operations/monitoring/graphs.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import type { Clock } from "../clock.ts";

/** The data that the pages show beside the cluster itself. */
export interface BesideSeen {
  /** Of the last month. */
  failovers: Latest<Failover[]>;
  clients: Latest<ClientsSeen>;
  backups: Latest<BackupsKept>;
  /** Read only while somebody asks for them: it costs more than all the rest. */
  figures: () => Latest<Figures>;
  /** Readings so far: another one may have brought something new. */
  readings: number;
}

/** Of the last hour. */
export interface Figures {
  graphs: Graph[];
  /** Why they are not from Prometheus; null when they are, or when there is none. */
  why: string | null;
  slow: SlowSum[];
}

/** The output of a `vedette` with these words, in a process of its own: the code that speaks to a bucket is larger than the whole console. */
export type Ask = (...words: string[]) => Promise<string>;

const MINUTE_MS = 60_000;
const MONTH_MS = 31 * 24 * 60 * MINUTE_MS;

/** Reads it, each at its own pace, while somebody watches. */
export class Beside {
  private readonly failovers: Paced<Failover[]>;
  private readonly clients: Paced<ClientsSeen>;
  private readonly backups: Paced<BackupsKept>;
  private readonly figures: Paced<Figures>;
  private readonly end = new AbortController();
  private readings = 0;
  private readonly latestFigures = () => this.figures.latest();
  private seen: { snapshot: Snapshot; history: readonly HistoryEvent[] } | null = null;

  constructor(ctx: Context, ask: Ask, look: () => Promise<Snapshot>) {
    const { clock } = ctx;
    const paced = <T>(everyMs: number, read: () => Promise<T>) =>
      new Paced(clock, everyMs, read, () => void this.readings++);
    const refusals = new RefusalWatch(ctx);
    this.failovers = paced(Infinity, () =>
      readFailovers(ctx, this.seen?.history ?? [], clock.now() - MONTH_MS),
    );
    this.clients = paced(15_000, () => refusals.look(this.seen?.snapshot ?? { nodes: [], master: null }));
    const { prometheus } = ctx.topology.monitoring ?? { prometheus: null };
    const lastHour = prometheus === null ? new LastHour(ctx, look) : null;
    void lastHour?.keep(this.end.signal);
    this.figures = paced(30_000, async () => ({
      ...(lastHour === null ? await fromPrometheus(ctx) : { graphs: lastHour.graphs(), why: null }),
      slow: await slowCommands(ctx),
    }));
    this.backups = paced(10 * MINUTE_MS, async () =>
      keptIn(await ask("backup", "list", "--skip-hidden", "--json"), clock.now()),
    );
  }

  close(): void {
    this.end.abort();
  }

  latest(snapshot: Snapshot, history: readonly HistoryEvent[]): BesideSeen {
    this.seen = { snapshot, history };
    const isAboutBackups = ({ kind }: HistoryEvent) => kind === "backup" || kind === "restore";
    const linked = snapshot.nodes.filter(({ link }) => link === "up").length;
    return {
      // The logs of all nodes are read for them: only when something has happened, or another node follows.
      failovers: this.failovers.latest(`${history.length} ${linked}`),
      clients: this.clients.latest(),
      figures: this.latestFigures,
      backups: this.backups.latest(history.findLast(isAboutBackups)?.time),
      readings: this.readings,
    };
  }
}

async function fromPrometheus(ctx: Context): Promise<Pick<Figures, "graphs" | "why">> {
  try {
    return { graphs: await graphsOfPrometheus(ctx), why: null };
  } catch (error) {
    return { graphs: [], why: explain(error) };
  }
}

/** The latest reading: null before anything was read, and why where it could not be. */
type Latest<T> = { value: T } | { failed: string } | null;

export function valueOf<T>(latest: Latest<T>): T | null {
  return latest !== null && "value" in latest ? latest.value : null;
}

/** Something that takes longer to read than a look may: it has a pace of its own, and nobody waits for it. */
class Paced<T> {
  private last: Latest<T> = null;
  private due = -Infinity;
  private key: unknown;
  private isReading = false;

  /** @param everyMs from the end of one reading to the next one */
  constructor(
    private readonly clock: Clock,
    private readonly everyMs: number,
    private readonly read: () => Promise<T>,
    private readonly onRead: () => void,
  ) {}

  /** @param key when it is another one than last time, something has happened: it is read again at once */
  latest(key: unknown = null): Latest<T> {
    if (!this.isReading && (this.clock.monotonic() >= this.due || key !== this.key)) void this.again(key);
    return this.last;
  }

  private async again(key: unknown): Promise<void> {
    this.isReading = true;
    this.key = key;
    try {
      this.last = { value: await this.read() };
    } catch (error) {
      this.last = { failed: explain(error) };
    }
    this.due = this.clock.monotonic() + this.everyMs;
    this.isReading = false;
    this.onRead();
  }
}
