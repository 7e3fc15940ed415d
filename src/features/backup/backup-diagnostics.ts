import type { BackupDiagnostics, BackupDiagnosticsEntry } from "../../cluster/status/diagnostic-data.ts";
import { describeError } from "../../base/errors.ts";
import {
  findLaterUnknownBackup,
  readBackupCatalog,
  isFutureBackup,
} from "../../data/catalog/backup-catalog.ts";
import { loadBackupOwnerIdentity } from "../../data/catalog/backup-ownership.ts";
import { hasPassedVerification, type BackupManifest } from "../../data/catalog/backup-manifest.ts";
import { getLongestScheduleInterval } from "../../data/catalog/scheduled-backup.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import type { Context } from "../../engine/context.ts";

/**
 * Finds the newest backup and the newest good backup in the configured backup store. Returns the error
 * message if the store or the newest backup cannot be read.
 */
export async function collectBackupDiagnostics(ctx: Context): Promise<BackupDiagnostics> {
  const { topology, clock } = ctx;
  try {
    const store = await openBackupStore(ctx, null, topology.baseDir);
    const owner = await loadBackupOwnerIdentity(ctx);
    const catalog = await readBackupCatalog(store, owner);
    const all = catalog.backups;
    const backups = all.filter((each) => !isFutureBackup(owner, each));
    const good = backups.find((each) => hasPassedVerification(each));
    const unknown = findLaterUnknownBackup(catalog, good);
    if (unknown !== undefined) return { error: unknown.reason };
    return {
      newest: toBackupStatus(backups[0]),
      newestVerified: toBackupStatus(good),
      futureDated: all.slice(backups.length).map(({ id, time }) => ({ id, time: Date.parse(time) })),
      expectedIntervalMs: getLongestScheduleInterval(
        topology.backup.schedule,
        topology.backup.timeZone,
        clock.now(),
      ),
    };
  } catch (error) {
    return { error: describeError(error) };
  }
}

function toBackupStatus(manifest: BackupManifest | undefined): BackupDiagnosticsEntry | null {
  if (manifest === undefined) return null;
  return {
    time: Date.parse(manifest.time),
    bytes: manifest.bytes,
    isVerified: hasPassedVerification(manifest),
  };
}
