import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { createContextReloader } from "../../src/terminal/open-context.ts";
import type { Context } from "../../src/engine/context.ts";
import { observeCluster } from "../../src/engine/observe-cluster.ts";
import { probeWriteAvailability } from "../../src/engine/probe-availability.ts";
import { ConnectionPool } from "../../src/redis/connection-pool.ts";
import { createSilentIo } from "./cli.ts";

/** Repeatedly runs the check of `vedette health --serving` and measures the longest outage. */
export class AvailabilityMonitor {
  /** The polling interval while all checks pass, in ms. */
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
   * Stops monitoring and returns the longest time from a failed check to the next successful one, in ms.
   *
   * Measures between the starts of the checks, as a user who runs the command would. A check that reaches the
   * Sentinels spends time on handshakes, which must not count as outage.
   */
  async stop(): Promise<number> {
    this.stopped = true;
    await this.loop;
    this.cachedPool.pool.close();
    return Math.round(this.longestOutageMs);
  }

  /**
   * Returns the connection pool, replacing it when the access settings change so that the new settings are
   * tested. Without pooling, the TLS handshakes of ten checks per second use half a CPU and cause the outages
   * being measured.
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
      const isServing = (await probeWriteAvailability(ctx, snapshot)).ok === true;
      if (!isServing) failingSince ??= startedAt;
      this.longestOutageMs = Math.max(
        this.longestOutageMs,
        failingSince === null ? 0 : startedAt - failingSince,
      );
      if (isServing) failingSince = null;
      await delay(isServing ? this.intervalMs : 100); // allow-sleep: polling interval
    }
  }
}
