import { createReadStream } from "node:fs";
import { describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { adaptRemedy } from "../../cluster/advice/adapt-remedy.ts";
import { canLoadRdb, formatRelease } from "../../cluster/versions/version-compatibility.ts";
import { detectInstalledServerBuild } from "../../engine/installed-server.ts";
import { BinaryFailedError } from "../../engine/run-binary.ts";
import { parseRdbCheckResult, runRdbCheck, parseRdbReplicationOffset } from "../../engine/run-rdb-check.ts";
import {
  type BackupVerification,
  type BackupManifest,
  createFailedVerification,
} from "../../data/catalog/backup-manifest.ts";
import { STREAM_CHUNK_BYTES, computeStreamSha256 } from "../../data/store/encoding/checksum-stream.ts";
import type { RdbSnapshotMetadata } from "./rdb-snapshot.ts";
import { selectDataLoadingSettings } from "../../data/scratch/load-settings.ts";
import type { BackupJob, StoredSnapshot } from "./store-snapshot.ts";
import { InsufficientMemoryError } from "../../data/scratch/scratch-memory.ts";
import { IncompatibleSettingsError } from "../../data/scratch/scratch-server.ts";
import { verifyRdb } from "../../data/scratch/verify-rdb.ts";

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
  if (offset !== null) return expectedOffset !== null && offset !== expectedOffset ? null : result;
  if (result.verified?.ok !== false) return result;
  // After a rollback, the source can be newer than the installed server, which then rejects a valid file.
  const installed = await detectInstalledServerBuild(job.ctx, action).catch(() => null);
  if (installed === null || canLoadRdb(installed, { ...installed, version: snapshot.version }) !== false)
    return result;
  job.ctx.report(
    `not verified: ${formatRelease(installed)} cannot load the data of ${job.node.id}, which runs ${snapshot.version}`,
  );
  return { ...result, verified: null };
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
      // A client can add a line such as `loadmodule` to the node's own file, so never take the settings from there.
      settings: selectDataLoadingSettings(job.node.directives),
      action: `${action}: loading the backup into a temporary server`,
      signal,
    };
    const full = request.full ? { digest: null } : null;
    const { verified, offset } = await verifyRdb(ctx, options, { expected, memoryBytes, full });
    return { verified, offset, settingsError: null };
  } catch (error) {
    if (signal.aborted || !(error instanceof VedetteError)) throw error;
    const hasCure = error instanceof InsufficientMemoryError && error.remedy !== null;
    const cure = hasCure ? `; ${formatAdvice(adaptRemedy(ctx.topology, error.remedy))}` : "";
    ctx.report(`not verified: ${error.message}${cure}`);
    return {
      ...(await checkRdb(job)),
      settingsError: error instanceof IncompatibleSettingsError ? error : null,
    };
  }
}

/**
 * Checks an RDB file with `redis-check-rdb`. This needs no memory but is weaker than loading the file, so a
 * backup that passes remains unverified.
 *
 * A backup with errors is kept and marked as failed. If the binary cannot be run, the backup is kept
 * unchecked.
 */
async function checkRdb(
  job: BackupJob,
): Promise<{ verified: BackupVerification | null; offset: number | null }> {
  const { ctx, action, rdb, signal } = job;
  const startedAt = ctx.clock.monotonic();
  let problem: string;
  try {
    const output = await runRdbCheck(ctx, `${action}: checking the RDB`, rdb, signal);
    if (parseRdbCheckResult(output) !== null)
      return { verified: null, offset: parseRdbReplicationOffset(output) };
    problem = "redis-check-rdb did not report the RDB file as valid";
  } catch (error) {
    signal.throwIfAborted();
    // Its first line names the file. Without that, it has not started.
    if (!(error instanceof BinaryFailedError && error.stdout.includes("Checking RDB file"))) {
      ctx.report(`could not check the backup with redis-check-rdb either: ${describeError(error)}`);
      return { verified: null, offset: null };
    }
    problem = describeError(error);
  }
  return { verified: createFailedVerification(ctx.clock, startedAt, problem), offset: null };
}
