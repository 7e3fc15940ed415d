import { describeError } from "../../../base/errors.ts";
import type { BackupInventory } from "../../../cluster/status/maintenance-status.ts";
import { getBackupStoreLocation } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import { BACKUP_INVENTORY_RECORD } from "../../../state/state-records.ts";
import type { BackupManifest } from "../../../data/catalog/backup-manifest.ts";
import type { BackupStore } from "../../../data/store/backup-store.ts";
import { addDeletion, addNewBackup, selectInventory } from "../../../data/catalog/inventory-decision.ts";

/** Records a new backup in the configured store, so that the supervisor notices if it vanishes. */
export async function noteNewBackup(
  ctx: Context,
  { location }: BackupStore,
  { id, origin }: BackupManifest,
): Promise<void> {
  if (origin === null || location !== getBackupStoreLocation(ctx.topology)) return;
  await updateInventory(ctx, (recorded) =>
    addNewBackup(selectInventory(recorded, { location, originId: origin.id }), id),
  );
}

/** Records that a backup is about to be deleted, so that the supervisor does not report it as missing. */
export function noteBackupDeletion(ctx: Context, { location }: BackupStore, id: string): Promise<void> {
  return updateInventory(ctx, (inventory) =>
    inventory?.location === location ? addDeletion(inventory, id) : inventory,
  );
}

/** Only reports a failure. On a full disk, for example, the deletion is what frees the space. */
async function updateInventory(
  { runtime, report }: Context,
  change: (recorded: BackupInventory | null) => BackupInventory | null,
): Promise<void> {
  await runtime.store
    .update(BACKUP_INVENTORY_RECORD, change)
    .catch((error: unknown) =>
      report(`could not update the list of expected backups: ${describeError(error)}`),
    );
}
