import { createReadStream } from "node:fs";
import { VedetteError } from "../../../errors.ts";
import type { BackupJob, StoredSnapshot } from "../take.ts";
import type { BackupManifest } from "../manifest.ts";
import { STREAM_CHUNK_BYTES, computeStreamSha256 } from "../packing/meter.ts";
import type { RdbSnapshot } from "../snapshot.ts";
import { parseRedisConf, type ConfLine } from "../../../topology/conf-lines.ts";
import { selectLoadSettings } from "../../plans/load-settings.ts";
import { checkRdb } from "./check-rdb.ts";
import { IncompatibleSettingsError } from "./scratch-server.ts";
import { verifyRdb } from "./verify.ts";

export interface NewBackupVerification extends Pick<BackupManifest, "verified"> {
  /** Why the nodes themselves would not load it; null when they would, or when nobody could try. */
  notLoadable: IncompatibleSettingsError | null;
}

/**
 * Proves that what was stored is what its source held: the stored bytes are read back, and the data is loaded.
 *
 * Null when the file is not that of the very save that we asked for: the offset in it says so, or its bytes.
 */
export async function verifyNewBackup(
  job: BackupJob,
  { snapshot, stored }: StoredSnapshot,
): Promise<NewBackupVerification | null> {
  const { action, rdb, signal, onProgress, request } = job;
  onProgress({ phase: "verifying", done: 0, total: 0, unit: "keys" });
  // One after the other: the nodes beside us need the cores.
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
      `${action}: ${request.store.place} gives back other bytes than were stored; it was deleted`,
      { next: "look at that disk or network before you trust it" },
    );
  const { offset, ...result } = await loadOrCheckRdb(job, snapshot);
  const expectedOffset = snapshot.expected.offset;
  return offset !== null && expectedOffset !== null && offset !== expectedOffset ? null : result;
}

/** The verdict of a server that has loaded the RDB or, where this machine has no room for a second copy, of redis-check-rdb. */
async function loadOrCheckRdb(
  job: BackupJob,
  { expected, memoryBytes, databases }: RdbSnapshot,
): Promise<NewBackupVerification & { offset: number | null }> {
  const { ctx, action, request, rdb, signal } = job;
  try {
    const options = {
      rdb,
      databases,
      settings: await readSourceLoadSettings(job),
      action: `${action}: loading it`,
      signal,
    };
    const full = request.full ? { digest: null } : null;
    const { verified, offset } = await verifyRdb(ctx, options, { expected, memoryBytes, full });
    return { verified, offset, notLoadable: null };
  } catch (error) {
    if (signal.aborted || !(error instanceof VedetteError)) throw error;
    ctx.report(`not verified: ${error.message}`);
    return {
      ...(await checkRdb(job)),
      notLoadable: error instanceof IncompatibleSettingsError ? error : null,
    };
  }
}

/** The settings that the source would load its data with at its next start. */
async function readSourceLoadSettings({ ctx, node }: BackupJob): Promise<ConfLine[]> {
  const configText = await ctx.runtime.data.readConfig(node);
  return selectLoadSettings(configText === null ? node.directives : parseRedisConf(configText));
}
