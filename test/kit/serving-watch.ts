import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { createContextReloader } from "../../src/cli/open.ts";
import type { Context } from "../../src/operations/context.ts";
import { observeCluster } from "../../src/operations/look.ts";
import { probeWriteAvailability, evaluateServingChecks } from "../../src/operations/inspect/writes.ts";
import { ConnectionPool } from "../../src/redis/pool.ts";
import { createSilentIo } from "./cli.ts";

/** Asks what `vedette health --serving` asks, again and again. */
export class AvailabilityMonitor {
  /** Between two looks that find all well: ms. */
  intervalMs = 100;
  private longestOutageMs = 0;
  private stopped = false;
  private readonly loop: Promise<void>;

  private cachedPool = { accessKey: "", pool: new ConnectionPool() };

  constructor(dir: string) {
    this.loop = this.watch(
      createContextReloader(createSilentIo(), { file: join(dir, "vedette.yaml"), json: true }),
    );
  }

  /**
   * Returns the longest time from a look that found something amiss to the next one that found all well: ms. From beginning to beginning,
   * as one would type the command: a look that finds Sentinels has their handshakes to make, which are no time in which they were missing.
   */
  async stop(): Promise<number> {
    this.stopped = true;
    await this.loop;
    this.cachedPool.pool.close();
    return Math.round(this.longestOutageMs);
  }

  /**
   * Connections are kept as long as the way in is the same, so that each new one is tried: with TLS the handshakes of ten looks a second
   * take half a processor, and make the gaps that are to be measured.
   */
  private getPool(access: Context["access"]): ConnectionPool {
    const accessKey = JSON.stringify(access);
    if (accessKey === this.cachedPool.accessKey) return this.cachedPool.pool;
    this.cachedPool.pool.close();
    this.cachedPool = { accessKey, pool: new ConnectionPool() };
    return this.cachedPool.pool;
  }

  private async watch(open: ReturnType<typeof createContextReloader>): Promise<void> {
    let failingSince: number | null = null;
    while (!this.stopped) {
      const startedAt = performance.now();
      const opened = await open();
      const ctx = { ...opened, pool: this.getPool(opened.access) };
      const snapshot = await observeCluster(ctx);
      const isServing = evaluateServingChecks(snapshot, await probeWriteAvailability(ctx, snapshot)).every(
        ({ ok }) => ok,
      );
      if (!isServing) failingSince ??= startedAt;
      this.longestOutageMs = Math.max(
        this.longestOutageMs,
        failingSince === null ? 0 : startedAt - failingSince,
      );
      if (isServing) failingSince = null;
      await delay(isServing ? this.intervalMs : 100); // allow-sleep: between two looks
    }
  }
}
