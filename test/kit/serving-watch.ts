import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { openAtEachLook } from "../../src/cli/open.ts";
import type { Context } from "../../src/operations/context.ts";
import { look } from "../../src/operations/look.ts";
import { askWrites, servingChecks } from "../../src/operations/inspect/writes.ts";
import { ConnectionPool } from "../../src/redis/pool.ts";
import { silentIo } from "./cli.ts";

/** Asks what `vedette health --serving` asks, again and again. */
export class ServingWatch {
  /** Between two looks that find all well: ms. */
  everyMs = 100;
  private longest = 0;
  private stopped = false;
  private readonly watching: Promise<void>;

  private kept = { way: "", pool: new ConnectionPool() };

  constructor(dir: string) {
    this.watching = this.watch(openAtEachLook(silentIo(), { file: join(dir, "vedette.yaml"), json: true }));
  }

  /**
   * Returns the longest time from a look that found something amiss to the next one that found all well: ms. From beginning to beginning,
   * as one would type the command: a look that finds Sentinels has their handshakes to make, which are no time in which they were missing.
   */
  async stop(): Promise<number> {
    this.stopped = true;
    await this.watching;
    this.kept.pool.close();
    return Math.round(this.longest);
  }

  /**
   * Connections are kept as long as the way in is the same, so that each new one is tried: with TLS the handshakes of ten looks a second
   * take half a processor, and make the gaps that are to be measured.
   */
  private poolFor(access: Context["access"]): ConnectionPool {
    const way = JSON.stringify(access);
    if (way === this.kept.way) return this.kept.pool;
    this.kept.pool.close();
    this.kept = { way, pool: new ConnectionPool() };
    return this.kept.pool;
  }

  private async watch(open: ReturnType<typeof openAtEachLook>): Promise<void> {
    let redSince: number | null = null;
    while (!this.stopped) {
      const begun = performance.now();
      const opened = await open();
      const ctx = { ...opened, pool: this.poolFor(opened.access) };
      const snapshot = await look(ctx);
      const isWell = servingChecks(snapshot, await askWrites(ctx, snapshot)).every(({ ok }) => ok);
      if (!isWell) redSince ??= begun;
      this.longest = Math.max(this.longest, redSince === null ? 0 : begun - redSince);
      if (isWell) redSince = null;
      await delay(isWell ? this.everyMs : 100); // allow-sleep: between two looks
    }
  }
}
