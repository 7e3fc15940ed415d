import { VALUE_BYTES, type Action } from "./actions.ts";

/** The parameters of the workload. To get the ratios of a large cluster, scale its limits down instead of these up. */
export interface WorkloadShape {
  /** The size of the values that `fillServer` writes: three quarters are sessions, and the rest is the cache. */
  fillBytes: number;
  /** The rate at which the cache is written. The other writes add about 10 kB/s. */
  bytesPerSecond: number;
  /** The number of connections that write. */
  clients: number;
  /** The time between two flushes of the cache, or null for none. List database 1 in `backup.cacheDatabases`. */
  cacheFlushMs: number | null;
}

/** A turn in which a worker reads the queue, and then starts or finishes a job. */
export type WorkerTurn = { kind: "work"; step: "start" | "finish" };

/** The turns repeat in this order. The length is odd, so that each of two alternating clients gets every kind. */
const TURNS = [
  "count",
  "log-in",
  "enqueue",
  "cache",
  "start",
  "count",
  "renew",
  "enqueue",
  "finish",
  "count",
  "log-out",
  "cache",
  "count",
] as const;

/** The workers rest in every second phase of this many cycles, about 8 s. The queue then grows, and drains again. */
const PHASE_CYCLES = 30;
/** Most sessions expire within a trial. The remembered ones, which fill the memory, outlast it. */
const SESSION_TTL_MS = { min: 2_000, max: 12_000, remembered: 24 * 3_600_000 };
/** A remembered user logs in again after this many others have logged out, which keeps the fill level. */
const LOGGED_OUT_USERS = 8;
const MAX_KEYS_PER_WRITE = { session: 500, page: 1_024 };
/** After an outage, the cache catches up on at most this much time. */
const MAX_CATCH_UP_MS = 1_000;

/** Chooses the writes of a web application with sessions, a job queue and a cache. All its clients share one instance. */
export class Application {
  private readonly rememberedCount: number;
  private readonly pageCount: number;
  private turn = 0;
  private nextPage = 0;
  /** The time until which the cache has had its bytes (Unix ms). */
  private cachedUntil = 0;

  constructor(private readonly shape: WorkloadShape) {
    this.rememberedCount = Math.ceil((0.75 * shape.fillBytes) / VALUE_BYTES.session) || 1;
    this.pageCount = Math.ceil((0.25 * shape.fillBytes) / VALUE_BYTES.page) || 1;
  }

  /** Returns the writes that bring an empty cluster to the fill level. `now` is in Unix ms. */
  listFillActions(now: number): Action[] {
    const { pageCount } = this;
    const expiresAt = now + SESSION_TTL_MS.remembered;
    return [
      ...splitRange(this.rememberedCount, MAX_KEYS_PER_WRITE.session).map((range): Action => ({
        kind: "save-sessions",
        ...range,
        expiresAt,
      })),
      ...splitRange(pageCount, MAX_KEYS_PER_WRITE.page).map((range): Action => ({
        kind: "cache-pages",
        ...range,
        pageCount,
      })),
    ];
  }

  /** Returns the next turn of any client. `now` is in Unix ms. */
  takeTurn(now: number): Action | WorkerTurn {
    const cycle = Math.floor(this.turn / TURNS.length);
    const turn = TURNS[this.turn++ % TURNS.length]!;
    // Two cycles in a row act on remembered sessions, so that neither kind of session depends on one client.
    const isRemembered = cycle % 4 >= 2;
    const ttlMs = SESSION_TTL_MS.min + ((cycle * 3_571) % (SESSION_TTL_MS.max - SESSION_TTL_MS.min));
    const recent = (age: number) => ({ first: this.rememberedCount + Math.max(0, cycle - age), count: 1 });
    const remembered = (age: number) => ({
      first: Math.max(0, cycle - age) % this.rememberedCount,
      count: 1,
    });
    switch (turn) {
      case "count":
        return { kind: "count" };
      case "log-in":
        return { kind: "save-sessions", ...recent(0), expiresAt: now + ttlMs };
      case "renew":
        return isRemembered
          ? {
              kind: "save-sessions",
              ...remembered(2 * LOGGED_OUT_USERS),
              expiresAt: now + SESSION_TTL_MS.remembered,
            }
          : { kind: "save-sessions", ...recent(3), expiresAt: now + ttlMs };
      case "log-out":
        return { kind: "log-out", ...(isRemembered ? remembered(0) : recent(6)) };
      case "enqueue":
        return { kind: "enqueue-job" };
      case "start":
      case "finish":
        return Math.floor(cycle / PHASE_CYCLES) % 2 === 0 ? { kind: "work", step: turn } : { kind: "count" };
      case "cache":
        return this.cachePages(now);
    }
  }

  private cachePages(now: number): Action {
    const { pageCount, nextPage: first } = this;
    const msPerPage = (1_000 * VALUE_BYTES.page) / this.shape.bytesPerSecond;
    const from = Math.max(this.cachedUntil, now - MAX_CATCH_UP_MS - msPerPage);
    const count = Math.min(Math.floor((now - from) / msPerPage), MAX_KEYS_PER_WRITE.page);
    if (!(count > 0)) return { kind: "count" };
    this.cachedUntil = from + count * msPerPage;
    this.nextPage = (first + count) % pageCount;
    return { kind: "cache-pages", first, count, pageCount };
  }
}

function splitRange(total: number, size: number): { first: number; count: number }[] {
  return Array.from({ length: Math.ceil(total / size) }, (_, index) => ({
    first: index * size,
    count: Math.min(size, total - index * size),
  }));
}
