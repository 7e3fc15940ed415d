import { pollIndefinitely } from "../../base/clock.ts";
import type { Context } from "../../engine/context.ts";
import type { Lock } from "../../state/cluster-store.ts";
import type { Io } from "../io.ts";
import { waitForDefaultBackup } from "../../data/catalog/scheduled-backup.ts";

/**
 * The backup lock of a restore. It keeps backups and other restores away while the data is loaded and installed, but is
 * released while the command waits for a person, who may never return.
 */
export class RestoreLock {
  private lock: Lock | null = null;

  constructor(
    private readonly ctx: Context,
    private readonly signal: AbortSignal,
  ) {}

  /** @throws {VedetteError} that names the holder, if the lock is taken */
  async acquire(): Promise<void> {
    await waitForDefaultBackup(this.ctx, this.signal);
    this.lock = await this.ctx.runtime.store.acquireLock("backup");
  }

  async release(): Promise<void> {
    const { lock } = this;
    this.lock = null;
    await lock?.release();
  }

  /** Runs a prompt without the lock. After a confirmation, waits for a task that has started meanwhile. */
  readonly aroundPrompt = async (ask: () => Promise<boolean>, io: Io): Promise<boolean> => {
    await this.release();
    if (!(await ask())) return false;
    const isFree = async (): Promise<boolean> => !(await this.ctx.runtime.store.isLocked("backup"));
    if (!(await isFree())) io.log("waiting for another backup task to finish ...");
    await pollIndefinitely({ intervalMs: 200, signal: this.signal }, async () => (await isFree()) || null);
    await this.acquire();
    return true;
  };
}
