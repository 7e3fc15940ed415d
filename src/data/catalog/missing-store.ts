import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { canBackupDiskBeMissing } from "../../cluster/recovery/backup-location.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import {
  AOF_ARCHIVE_POSITION_RECORD,
  BACKUP_INVENTORY_RECORD,
  KEY_COUNT_BASELINE_RECORD,
} from "../../state/state-records.ts";
import { isStoreNameTaken, type BackupStore } from "../store/backup-store.ts";
import { listStoredBackupIds } from "./inventory-decision.ts";
import { listExpectedItems } from "./missing-store-decision.ts";
import { findUnmountedParent } from "./missing-store-mounts.ts";
import { getHeartbeatFileName } from "./store-heartbeat.ts";

/** The directory in `backup.dir` is on a disk that is not mounted, or has none of the files that the cluster has stored there. */
export class StoreMissingError extends VedetteError {
  constructor(action: string, location: string, mountPoint: string | null = null) {
    super(
      mountPoint === null
        ? `${action}: ${location} has none of the files that this cluster has stored there; is its disk mounted?`
        : `${action}: ${location} is below ${mountPoint}, which is in /etc/fstab but is not mounted`,
      {
        code: "REFUSED",
        next:
          mountPoint !== null
            ? "mount the disk, or remove it from /etc/fstab"
            : advise`mount the disk; if those files are permanently gone, or the directory is meant to be new, run ${vedette`backup --force`}`,
      },
    );
  }
}

/**
 * Returns true if the cluster has stored files in `backup.dir`, and none of them is there. New files could then end up below a
 * mount point, where the returning disk would hide them. Returns false for any other store.
 */
export async function isStoreMissing({ topology, runtime }: Context, store: BackupStore): Promise<boolean> {
  if (!canBackupDiskBeMissing(topology) || store.location !== getBackupStoreLocation(topology)) return false;
  const records = {
    inventory: await runtime.store.read(BACKUP_INVENTORY_RECORD),
    baseline: await runtime.store.read(KEY_COUNT_BASELINE_RECORD),
    archive: await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD),
  };
  const { backups, chain } = listExpectedItems(records, store.location);
  const origin = await runtime.stateDirectory.getOrigin();
  if (origin === null || (backups.length === 0 && chain === null)) return false;
  // The heartbeat comes first, because a listing of a large archive is slow.
  if (await isStoreNameTaken(store, getHeartbeatFileName(origin.id))) return false;
  if (chain !== null && (await store.list(chain)).length > 0) return false;
  const stored = listStoredBackupIds((await store.list("dump-")).map(({ name }) => name));
  return !backups.some((id) => stored.has(id));
}

/** @throws {StoreMissingError} if `isStoreMissing`, or if the disk of `backup.dir` is known not to be mounted */
export async function assertStorePresent(ctx: Context, store: BackupStore, action: string): Promise<void> {
  if (await isStoreMissing(ctx, store)) throw new StoreMissingError(action, store.location);
  const { topology } = ctx;
  if (!canBackupDiskBeMissing(topology) || store.location !== getBackupStoreLocation(topology)) return;
  const mountPoint = await findUnmountedParent(store.location, topology.stateDir);
  if (mountPoint !== null) throw new StoreMissingError(action, store.location, mountPoint);
}
