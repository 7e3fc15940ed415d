import type { RedisConnection } from "../../redis/client.ts";
import type { RedisNode } from "../../topology/model.ts";
import { connectNode, type Context } from "../context.ts";
import type { RecordedWrite } from "./writer.ts";

/** How long after its acknowledgement a write was, or still was not, to be read there. */
export interface StalenessSample extends RecordedWrite {
  /** ms after the acknowledgement; 0 when it was there at the first look. */
  staleMs: number;
}

const SAMPLE_INTERVAL_MS = 50;
const RETRY_INTERVAL_MS = 5;
const QUERY_TIMEOUT_MS = 300;
/** A write that is not there after so long is told as that old, and the next one looked for: ms. */
const VISIBILITY_TIMEOUT_MS = 5_000;

/** Reads the newest acknowledged write on one node, over and over, and notes how stale the node was. */
export class StaleReader {
  readonly reads: StalenessSample[] = [];
  /** Reads that got no answer. */
  unanswered = 0;
  private redis: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
    private readonly getNewestWrite: () => RecordedWrite | null,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const write = this.getNewestWrite();
      if (write !== null) await this.measureStaleness(write, signal);
      await this.ctx.clock.sleep(SAMPLE_INTERVAL_MS, signal);
    }
    this.close();
  }

  private async measureStaleness(write: RecordedWrite, signal: AbortSignal): Promise<void> {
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

  /** Null without an answer. */
  private async hasWrite({ key, number }: RecordedWrite): Promise<boolean | null> {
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
