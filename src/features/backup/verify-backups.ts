import { join } from "node:path";
import { describeError } from "../../base/errors.ts";
import { withTaskLock, type Context } from "../../engine/context.ts";
import {
  createFailedVerification,
  serializeManifest,
  type BackupManifest,
  type BackupVerification,
} from "../../data/catalog/backup-manifest.ts";
import { waitForDefaultBackup } from "../../data/catalog/scheduled-backup.ts";
import { isStoreOutage, type BackupStore } from "../../data/store/backup-store.ts";
import { withPrivateTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { DamagedBackupError } from "../../data/store/checked-download.ts";
import { fetchRdb, type FetchRdbRequest } from "../../data/catalog/fetch-rdb.ts";
import { verifyRdb } from "../../data/scratch/verify-rdb.ts";
import { createMissingAgeIdentityError } from "../../data/store/encoding/backup-encoding.ts";

export interface VerifyBackupsRequest {
  store: BackupStore;
  backups: readonly BackupManifest[];
  /** The age identities that decrypt encrypted backups. */
  identities: readonly string[];
  /** If true, computes a digest of all keys instead of reading only samples. */
  full: boolean;
}

/**
 * Verifies backups one at a time, records each result in the manifest, and returns the updated manifests.
 *
 * If one of several backups cannot be checked, the error is reported, that backup is returned as unverified,
 * and the others are still verified. An outage of the store ends the run.
 */
export async function verifyBackups(
  ctx: Context,
  { store, backups, identities, full }: VerifyBackupsRequest,
  signal: AbortSignal,
): Promise<BackupManifest[]> {
  const undecryptable =
    identities.length > 0 ? undefined : backups.find(({ encryption }) => encryption !== null);
  if (undecryptable !== undefined) throw createMissingAgeIdentityError(`verifying ${undecryptable.id}`);
  await waitForDefaultBackup(ctx, signal);
  return withTaskLock(ctx, "backup", async () => {
    const results: BackupManifest[] = [];
    for (const manifest of backups) {
      const fetch = { store, manifest, identities, action: `verifying ${manifest.id}`, signal };
      const verify = (dir: string) => verifyStored(ctx, fetch, join(dir, "dump.rdb"), full);
      try {
        results.push(await withPrivateTempDir(ctx.topology, "backup", verify));
      } catch (error) {
        if (signal.aborted || backups.length === 1 || isStoreOutage(error)) throw error;
        ctx.report(describeError(error));
        results.push({ ...manifest, verified: null });
      }
    }
    return results;
  });
}

/** Downloads and loads a backup, and writes the verification result to its manifest. */
async function verifyStored(
  ctx: Context,
  fetch: FetchRdbRequest,
  rdb: string,
  full: boolean,
): Promise<BackupManifest> {
  const { manifest, action, signal, store } = fetch;
  const result = await loadStored(ctx, fetch, rdb, full);
  // The first digest stays the reference. Otherwise a repeated run would compare a mismatch with itself and pass.
  const verified = { ...result, digest: manifest.verified?.digest ?? result.digest };
  const updated: BackupManifest = { ...manifest, verified };
  signal.throwIfAborted();
  // An unreachable host may have an intact copy.
  if (verified.ok || (await store.isListingComplete?.()) !== false)
    await store.replace(`${manifest.id}.json`, serializeManifest(updated));
  ctx.report(`${action}: ${verified.ok ? "verified" : verified.problems.join("; ")}`);
  return updated;
}

async function loadStored(
  ctx: Context,
  fetch: FetchRdbRequest,
  rdb: string,
  full: boolean,
): Promise<BackupVerification> {
  const { manifest, action, signal } = fetch;
  const startedAt = ctx.clock.monotonic();
  try {
    await fetchRdb(fetch, rdb);
  } catch (error) {
    if (signal.aborted || !(error instanceof DamagedBackupError)) throw error;
    return createFailedVerification(ctx.clock, startedAt, error.message);
  }
  const { expected, memoryBytes, databases, verified } = manifest;
  const load = { rdb, databases, action, signal };
  const reference = full ? { digest: verified?.digest ?? null } : null;
  return (await verifyRdb(ctx, load, { expected, memoryBytes, full: reference })).verified;
}
