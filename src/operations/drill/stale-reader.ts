import type { RedisConnection } from "../../redis/client.ts";
import type { RedisNode } from "../../topology/model.ts";
import { connectNode, type Context } from "../context.ts";
import type { Written } from "./writer.ts";

/** How long after its acknowledgement a write was, or still was not, to be read there. */
export interface Read extends Written {
  /** ms after the acknowledgement; 0 when it was there at the first look. */
  staleMs: number;
}

const EVERY_MS = 50;
const RETRY_MS = 5;
const ANSWER_WITHIN_MS = 300;
/** A write that is not there after so long is told as that old, and the next one looked for: ms. */
const PATIENCE_MS = 5_000;

/** Reads the newest acknowledged write on one node, over and over, and notes how stale the node was. */
export class StaleReader {
  readonly reads: Read[] = [];
  /** Reads that got no answer. */
  unanswered = 0;
  private redis: RedisConnection | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly node: RedisNode,
    private readonly newest: () => Written | null,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const sought = this.newest();
      if (sought !== null) await this.look(sought, signal);
      await this.ctx.clock.sleep(EVERY_MS, signal);
    }
    this.close();
  }

  private async look(sought: Written, signal: AbortSignal): Promise<void> {
    const { clock } = this.ctx;
    let looks = 0;
    for (;;) {
      const there = await this.isThere(sought);
      if (there === null) {
        this.unanswered += 1;
        return;
      }
      looks += 1;
      const age = clock.monotonic() - sought.at;
      if (there || age > PATIENCE_MS) {
        const staleMs = there && looks === 1 ? 0 : Math.round(age);
        this.reads.push({ ...sought, staleMs });
        return;
      }
      if (signal.aborted) return;
      await clock.sleep(RETRY_MS, signal);
    }
  }

  /** Null without an answer. */
  private async isThere({ key, number }: Written): Promise<boolean | null> {
    try {
      this.redis ??= await connectNode(this.ctx, this.node, ANSWER_WITHIN_MS);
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
