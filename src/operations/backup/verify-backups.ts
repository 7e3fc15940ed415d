import { join } from "node:path";
import { explain } from "../../errors.ts";
import { exclusively, type Context } from "../context.ts";
import { notGood, manifestText, type BackupManifest, type Verification } from "./manifest.ts";
import type { BackupStore } from "./store/store.ts";
import { withWorkDir } from "../../runtimes/work-dir.ts";
import { DamagedBackup, fetchRdb, type Fetch } from "./proof/fetch-rdb.ts";
import { isComparableDigest, verifyRdb } from "./proof/verify.ts";
import { withoutIdentity } from "./packing/packing.ts";

export interface VerifyBackupsRequest {
  store: BackupStore;
  backups: readonly BackupManifest[];
  /** age identities, for those that are encrypted. */
  identities: readonly string[];
  /** Every key is read for the digest, instead of some. */
  full: boolean;
}

/**
 * Loads backups, one after the other, and returns them with what came of it, which is in their manifests then. One of several that
 * cannot be had now keeps no other: it is told, and comes back as not verified.
 */
export async function verifyBackups(
  ctx: Context,
  { store, backups, identities, full }: VerifyBackupsRequest,
  signal: AbortSignal,
): Promise<BackupManifest[]> {
  const shut = identities.length > 0 ? undefined : backups.find(({ encryption }) => encryption !== null);
  if (shut !== undefined) throw withoutIdentity(`verifying ${shut.id}`);
  return exclusively(ctx, "backup", async () => {
    const done: BackupManifest[] = [];
    for (const manifest of backups) {
      const fetch = { store, manifest, identities, doing: `verifying ${manifest.id}`, signal };
      const verify = (dir: string) => verifyStored(ctx, fetch, join(dir, "dump.rdb"), full);
      try {
        done.push(await withWorkDir(ctx.topology, "backup", verify));
      } catch (error) {
        if (signal.aborted || backups.length === 1) throw error;
        ctx.report(explain(error));
        done.push({ ...manifest, verified: null });
      }
    }
    return done;
  });
}

/** Fetches a backup, loads it, and writes what came of that into its manifest. */
async function verifyStored(ctx: Context, fetch: Fetch, rdb: string, full: boolean): Promise<BackupManifest> {
  const { manifest, doing, signal, store } = fetch;
  const result = await loadStored(ctx, fetch, rdb, full);
  // The first digest stays the reference. Otherwise a repeated run would compare a mismatch with itself and pass.
  const reference = manifest.verified?.digest;
  const verified = isComparableDigest(reference) ? { ...result, digest: reference } : result;
  const next: BackupManifest = { ...manifest, verified };
  signal.throwIfAborted();
  await store.replace(`${manifest.id}.json`, manifestText(next));
  ctx.report(`${doing}: ${verified.ok ? "good" : verified.problems.join("; ")}`);
  return next;
}

async function loadStored(ctx: Context, fetch: Fetch, rdb: string, full: boolean): Promise<Verification> {
  const { manifest, doing, signal } = fetch;
  const begun = ctx.clock.monotonic();
  try {
    await fetchRdb(fetch, rdb);
  } catch (error) {
    if (signal.aborted || !(error instanceof DamagedBackup)) throw error;
    return notGood(ctx.clock, begun, error.message);
  }
  const { expected, memoryBytes, databases, verified } = manifest;
  const use = { rdb, databases, doing, signal };
  const known = full ? { digest: verified?.digest ?? null } : null;
  return (await verifyRdb(ctx, use, { expected, memoryBytes, full: known })).verified;
}
