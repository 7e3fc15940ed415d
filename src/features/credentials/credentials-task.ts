import { isDeepStrictEqual } from "node:util";
import { NotCreatedByVedetteError } from "../../base/bounded-text.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { hasElapsed } from "../../base/time-window.ts";
import { shouldSaveCredentials } from "../../cluster/recovery/backup-location.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { assertStorePresent } from "../../data/catalog/missing-store.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import { CREDENTIALS_FILE_KIND } from "../../data/catalog/credentials-format.ts";
import {
  readCurrentCredentials,
  recordSaveOutcome,
  saveCredentials,
  type CurrentCredentials,
} from "../../data/catalog/save-credentials.ts";
import { claimStore } from "../../data/catalog/store-writer.ts";

/** How often the task compares the file in the store, and retries a failed save, in ms. */
const CHECK_INTERVAL_MS = 30_000;

/**
 * A supervisor task that keeps the cluster's passwords and CA in the backup store. It saves them when it starts, when they
 * change, and when the file is not the one that it wrote. It compares in memory, so no hash of a password is stored.
 */
export class CredentialsSaver implements SupervisorTask {
  readonly name = "saved-credentials";
  readonly timeoutMs = 120_000;
  private store: BackupStore | null = null;
  /** Null before the first save, and after a failed one. */
  private saved: { credentials: CurrentCredentials; name: string; text: string } | null = null;
  private checkedAt = -Infinity;

  constructor(private readonly ctx: Context) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { ctx, saved } = this;
    if (!shouldSaveCredentials(ctx.topology) || !this.isStoreUsed(snapshot)) return;
    const isDue = hasElapsed(this.checkedAt, CHECK_INTERVAL_MS, snapshot.observedAt);
    if (saved === null && !isDue) return;
    const current = await readCurrentCredentials(ctx).catch(() => null); // `save` reports the error
    const isUnchanged = saved !== null && isDeepStrictEqual(current, saved.credentials);
    if (isUnchanged && !isDue) return;
    this.checkedAt = snapshot.observedAt;
    // A store that cannot be read has not lost the file, so that error is only logged.
    if (isUnchanged && (await this.isStored(saved))) return recordSaveOutcome(ctx, null);
    this.saved = null;
    try {
      await this.save(snapshot);
    } catch (error) {
      await recordSaveOutcome(ctx, describeError(error));
      throw error;
    }
    await recordSaveOutcome(ctx, null);
  }

  /** A cluster that only reads from the store, as in a rehearsal, must not change it. */
  private isStoreUsed({ archive, backupInventory, keyBaseline }: Snapshot): boolean {
    const location = getBackupStoreLocation(this.ctx.topology);
    const isArchiving = this.ctx.topology.backup.pointInTime && archive?.restorableUntil != null;
    return isArchiving || backupInventory?.location === location || keyBaseline?.location === location;
  }

  private async isStored({ name, text }: { name: string; text: string }): Promise<boolean> {
    try {
      return (await (await this.openStore()).read(name, CREDENTIALS_FILE_KIND.maxBytes)) === text;
    } catch (error) {
      if (error instanceof VedetteError && error.cause instanceof NotCreatedByVedetteError) return false;
      throw error;
    }
  }

  private async save(snapshot: Snapshot): Promise<void> {
    const store = await this.openStore();
    await assertStorePresent(this.ctx, store, "checking the backup store");
    await claimStore(this.ctx, store, snapshot, "saving the credentials");
    const credentials = await readCurrentCredentials(this.ctx);
    this.saved = { credentials, ...(await saveCredentials(this.ctx, store, credentials)) };
  }

  private async openStore(): Promise<BackupStore> {
    return (this.store ??= await openBackupStore(this.ctx, null, this.ctx.topology.baseDir));
  }
}
