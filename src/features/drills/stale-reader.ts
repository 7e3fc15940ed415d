import type { RedisConnection } from "../../redis/connection.ts";
import type { RedisNode } from "../../config/topology.ts";
import { connectNode, type Context } from "../../engine/context.ts";
import type { AcknowledgedWriteWithKey } from "./drill-writer.ts";

/** An acknowledged write and how long it took to become readable on a node. */
export interface StalenessSample extends AcknowledgedWriteWithKey {
  /**
   * The time from the acknowledgment until the write was readable or the reader gave up, in ms; 0 if the
   * first read found it.
   */
  staleMs: number;
}

const SAMPLE_INTERVAL_MS = 50;
const RETRY_INTERVAL_MS = 5;
const QUERY_TIMEOUT_MS = 300;
/** How long to wait for a write to become readable, in ms. The reader then records that age and moves on. */
const VISIBILITY_TIMEOUT_MS = 5_000;

/** Repeatedly reads the newest acknowledged write from one node and records how stale the node was. */
export class ReadStalenessProbe {
  readonly reads: StalenessSample[] = [];
  /** The number of reads that failed or got no reply. */
  unanswered = 0;
  private redis: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
    private readonly getNewestWrite: () => AcknowledgedWriteWithKey | null,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const write = this.getNewestWrite();
      if (write !== null) await this.measureStaleness(write, signal);
      await this.ctx.clock.sleep(SAMPLE_INTERVAL_MS, signal);
    }
    this.close();
  }

  private async measureStaleness(write: AcknowledgedWriteWithKey, signal: AbortSignal): Promise<void> {
    const { clock } = this.ctx;
    let attempts = 0;
    for (;;) {
      const isVisible = await this.hasWrite(write);
      if (isVisible === null) {
        this.unanswered += 1;
        return;
      }
      attempts += 1;
      const age = clock.monotonic() - write.at;
      if (isVisible || age > VISIBILITY_TIMEOUT_MS) {
        const staleMs = isVisible && attempts === 1 ? 0 : Math.round(age);
        this.reads.push({ ...write, staleMs });
        return;
      }
      if (signal.aborted) return;
      await clock.sleep(RETRY_INTERVAL_MS, signal);
    }
  }

  /** Returns whether the node has the write, or null if the read fails. */
  private async hasWrite({ key, number }: AcknowledgedWriteWithKey): Promise<boolean | null> {
    try {
      this.redis ??= await connectNode(this.ctx, this.node, QUERY_TIMEOUT_MS);
      return Number(await this.redis.call("HEXISTS", key, String(number))) === 1;
    } catch {
      this.close();
      return null;
    }
  }

  private close(): void {
    this.redis?.close();
    this.redis = null;
  }
}
