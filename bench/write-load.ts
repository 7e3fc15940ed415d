import { systemClock } from "../src/base/clock.ts";
import { connect } from "../src/redis/connection.ts";

/**
 * The interval between writes, in ms. Writes do not wait for earlier ones, as in an application with
 * independent requests.
 */
const WRITE_INTERVAL_MS = 5;
const AUDIT_BATCH_SIZE = 500;

/**
 * Writes one unique key. Resolves to true if the write counts as acknowledged, and rejects if it is known to
 * have failed.
 */
export type WriteFunction = (key: string, value: number) => Promise<boolean>;

/**
 * Writes unique keys at a fixed rate and records the acknowledged keys in memory, to detect lost writes
 * later.
 */
export class WriteLoad {
  readonly acknowledged: string[] = [];
  /** The number of writes that failed or have an unknown outcome. */
  errors = 0;
  private gapMs = 0;
  private lastAckAt = performance.now();
  private readonly stopping = new AbortController();
  private readonly loop: Promise<void>;

  constructor(
    readonly name: string,
    private readonly write: WriteFunction,
  ) {
    this.loop = this.run();
  }

  /** Resets the write gap measurement. */
  resetGap(): void {
    this.gapMs = 0;
    this.lastAckAt = performance.now();
  }

  /**
   * Returns the longest time without an acknowledged write since `WriteLoad.resetGap`, in ms, including the
   * current gap.
   */
  getLongestGapMs(): number {
    return Math.max(this.gapMs, performance.now() - this.lastAckAt);
  }

  getMsSinceLastAck(): number {
    return performance.now() - this.lastAckAt;
  }

  /** Stops writing. Does not wait for writes that are still in flight. */
  async stop(): Promise<void> {
    this.stopping.abort();
    await this.loop;
  }

  /** Returns the number of acknowledged writes that are missing on the node at this port. */
  async countLostWrites(port: number): Promise<number> {
    const redis = await connect({ host: "127.0.0.1", port, timeoutMs: 10_000 });
    try {
      let lost = 0;
      for (let offset = 0; offset < this.acknowledged.length; offset += AUDIT_BATCH_SIZE) {
        const keys = this.acknowledged.slice(offset, offset + AUDIT_BATCH_SIZE);
        const values = await redis.call("MGET", ...keys);
        if (!Array.isArray(values)) throw new Error(`unexpected reply to MGET: ${String(values)}`);
        lost += values.filter((value) => value === null).length;
      }
      return lost;
    } finally {
      redis.close();
    }
  }

  private async run(): Promise<void> {
    const { signal } = this.stopping;
    for (let n = 0; !signal.aborted; n++) {
      void this.writeOne(`${this.name}:${n}`, n);
      await systemClock.sleep(WRITE_INTERVAL_MS, signal);
    }
  }

  private async writeOne(key: string, value: number): Promise<void> {
    try {
      const written = await this.write(key, value);
      if (this.stopping.signal.aborted) return;
      if (!written) {
        this.errors++;
        return;
      }
      const now = performance.now();
      this.gapMs = Math.max(this.gapMs, now - this.lastAckAt);
      this.lastAckAt = now;
      this.acknowledged.push(key);
    } catch {
      if (!this.stopping.signal.aborted) this.errors++;
    }
  }
}
