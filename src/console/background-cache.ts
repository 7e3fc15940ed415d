import type { Clock } from "../base/clock.ts";

/** When a load started (Unix ms), and how long ago that was. */
interface LoadTime {
  at: number;
  getAgeMs: () => number;
}

/**
 * The result of the latest background load: a value, an error message, or null if there is no recent result.
 */
export type LoadResult<T> = { value: T; loaded?: LoadTime } | { error: string } | null;

/** A result that is overdue by this long was loaded for an earlier visit and is not shown. */
const MAX_OVERDUE_MS = 30_000;
/** The pause after a load is at least this many times its duration, so that open pages do not add to an overload. */
const MIN_PAUSE_FACTOR = 4;

interface CompletedLoad<T> {
  result: NonNullable<LoadResult<T>>;
  /** Monotonic ms. */
  startedAt: number;
  endedAt: number;
}

/** Caches a value that is too slow to load during a cluster observation. It loads only while a caller asks for it. */
export class BackgroundCache<T> {
  private last: CompletedLoad<T> | null = null;
  private running: Promise<void> | null = null;
  private key: unknown;
  /** When the key last changed, and when it was last known to be unchanged before that (monotonic ms). */
  private change = { at: -Infinity, unchangedAt: -Infinity };
  private keyCheckedAt = -Infinity;

  /**
   * @param intervalMs the time from the end of one load to the start of the next
   * @param read must not reject
   */
  constructor(
    private readonly clock: Clock,
    private readonly intervalMs: number,
    private readonly read: () => Promise<CompletedLoad<T>["result"]>,
    private readonly onRead: () => void,
  ) {}

  /** Marks the result as outdated if `key` differs from the previous key. */
  setKey(key: unknown): void {
    const now = this.clock.monotonic();
    if (key !== this.key) this.change = { at: now, unchangedAt: this.keyCheckedAt };
    [this.key, this.keyCheckedAt] = [key, now];
  }

  /** Returns the cached result unless it is long overdue, and starts a load if one is due. It never waits. */
  get(intervalMs = this.intervalMs): LoadResult<T> {
    const { last } = this;
    const [now, dueAt] = [this.clock.monotonic(), this.getDueTime(intervalMs)];
    if (now >= dueAt) void this.load();
    return last === null || now > dueAt + MAX_OVERDUE_MS ? null : last.result;
  }

  /** Waits until the result is current. With `maxAgeMs`, its load must also have started at most that long before this call. */
  async refresh(maxAgeMs = Infinity): Promise<void> {
    const calledAt = this.clock.monotonic();
    const minStart = Math.max(calledAt - maxAgeMs, this.change.at);
    const isCurrent = () =>
      this.last !== null && this.last.startedAt >= minStart && this.last.endedAt + this.intervalMs > calledAt;
    while (!isCurrent()) await this.load();
  }

  private getDueTime(intervalMs: number): number {
    const { last, change } = this;
    if (last === null) return -Infinity;
    if (change.at > last.startedAt) return change.unchangedAt;
    return last.endedAt + Math.max(intervalMs, MIN_PAUSE_FACTOR * (last.endedAt - last.startedAt));
  }

  private load(): Promise<void> {
    const [at, startedAt] = [this.clock.now(), this.clock.monotonic()];
    return (this.running ??= this.read().then((result) => {
      const loaded = { at, getAgeMs: () => this.clock.monotonic() - startedAt };
      this.last = {
        result: "value" in result ? { ...result, loaded } : result,
        startedAt,
        endedAt: this.clock.monotonic(),
      };
      this.running = null;
      this.onRead();
    }));
  }
}
