import { createReadStream } from "node:fs";
import { VedetteError } from "../../../base/errors.ts";
import type { BackupJob, StoredSnapshot } from "../store-snapshot.ts";
import type { BackupManifest } from "../backup-manifest.ts";
import { STREAM_CHUNK_BYTES, computeStreamSha256 } from "../encoding/checksum-stream.ts";
import type { RdbSnapshotMetadata } from "../rdb-snapshot.ts";
import { parseRedisConf, type ConfLine } from "../../../config/conf-parser.ts";
import { selectDataLoadingSettings } from "../restore/load-settings.ts";
import { checkRdb } from "./check-rdb.ts";
import { IncompatibleSettingsError } from "./scratch-server.ts";
import { verifyRdb } from "./verify-rdb.ts";

export interface NewBackupVerification extends Pick<BackupManifest, "verified"> {
  /** Why the nodes' own settings prevent loading the backup; null if it loads or could not be tried. */
  settingsError: IncompatibleSettingsError | null;
}

/**
 * Verifies that a new backup matches its source: reads the stored bytes back, then loads the data.
 *
 * @returns null if the file's checksum or replication offset shows that it does not come from the requested
 *   save
 */
export async function verifyNewBackup(
  job: BackupJob,
  { snapshot, stored }: StoredSnapshot,
): Promise<NewBackupVerification | null> {
  const { action, rdb, signal, onProgress, request } = job;
  onProgress({ phase: "verifying", done: 0, total: 0, unit: "keys" });
  // Hash the two copies sequentially, to leave CPU for the nodes on this host.
  const plain = await computeStreamSha256(
    createReadStream(rdb, { highWaterMark: STREAM_CHUNK_BYTES }),
    stored.rdb.bytes,
    signal,
  );
  if (plain !== stored.rdb.sha256) return null;
  if (
    (await computeStreamSha256(await request.store.open(stored.file), stored.bytes, signal)) !== stored.sha256
  )
    throw new VedetteError(
      `${action}: the data read back from ${request.store.location} differs from the data written; the backup was deleted`,
      { next: "check the backup store's disk and network connection before you rely on it" },
    );
  const { offset, ...result } = await loadOrCheckRdb(job, snapshot);
  const expectedOffset = snapshot.expected.offset;
  return offset !== null && expectedOffset !== null && offset !== expectedOffset ? null : result;
}

/**
 * Verifies the RDB file by loading it into a scratch server. Falls back to `redis-check-rdb` if that is
 * impossible, for example for lack of memory.
 */
async function loadOrCheckRdb(
  job: BackupJob,
  { expected, memoryBytes, databases }: RdbSnapshotMetadata,
): Promise<NewBackupVerification & { offset: number | null }> {
  const { ctx, action, request, rdb, signal } = job;
  try {
    const options = {
      rdb,
      databases,
      settings: await readSourceLoadSettings(job),
      action: `${action}: loading the backup into a temporary server`,
      signal,
    };
    const full = request.full ? { digest: null } : null;
    const { verified, offset } = await verifyRdb(ctx, options, { expected, memoryBytes, full });
    return { verified, offset, settingsError: null };
  } catch (error) {
    if (signal.aborted || !(error instanceof VedetteError)) throw error;
    ctx.report(`not verified: ${error.message}`);
    return {
      ...(await checkRdb(job)),
      settingsError: error instanceof IncompatibleSettingsError ? error : null,
    };
  }
}

/** Returns the settings with which the source node would load its data at its next start. */
async function readSourceLoadSettings({ ctx, node }: BackupJob): Promise<ConfLine[]> {
  const configText = await ctx.runtime.data.readConfig(node);
  return selectDataLoadingSettings(configText === null ? node.directives : parseRedisConf(configText));
}
