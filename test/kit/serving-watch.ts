import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { openAtEachLook } from "../../src/cli/open.ts";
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

  private readonly pool: ConnectionPool | undefined;

  /**
   * @param keepsConnections where the way in stays as it is: with TLS the handshakes of ten looks a second take half a processor, and
   *   make the gaps that are to be measured
   */
  constructor(dir: string, keepsConnections = false) {
    this.pool = keepsConnections ? new ConnectionPool() : undefined;
    this.watching = this.watch(openAtEachLook(silentIo(), { file: join(dir, "vedette.yaml"), json: true }));
  }

  /** Returns the longest time from a look that found something amiss to the next one that found all well: ms. */
  async stop(): Promise<number> {
    this.stopped = true;
    await this.watching;
    this.pool?.close();
    return Math.round(this.longest);
  }

  private async watch(open: ReturnType<typeof openAtEachLook>): Promise<void> {
    let redSince: number | null = null;
    while (!this.stopped) {
      const ctx = { ...(await open()), ...(this.pool && { pool: this.pool }) };
      const snapshot = await look(ctx);
      const { observedAt } = snapshot;
      const isWell = servingChecks(snapshot, await askWrites(ctx, snapshot)).every(({ ok }) => ok);
      if (!isWell) redSince ??= observedAt;
      this.longest = Math.max(this.longest, redSince === null ? 0 : observedAt - redSince);
      if (isWell) redSince = null;
      await delay(isWell ? this.everyMs : 100); // allow-sleep: between two looks
    }
  }
}
