import { appendFile, rename, stat } from "node:fs/promises";
import { join } from "node:path";
import { VedetteError } from "../../base/errors.ts";
import { advise, joinAdvice, vedette } from "../../base/remedy.ts";
import type { Release } from "../../cluster/versions/version-compatibility.ts";
import { detectInstalledServerBuild } from "../../engine/installed-server.ts";
import { queryInfo } from "../../redis/connection.ts";
import { getMemoryInfo } from "../../redis/info.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import {
  countVolatileKeys,
  getBackupOwnershipFields,
  sumKeyCounts,
  type BackupManifest,
  type KeyCounts,
} from "../../data/catalog/backup-manifest.ts";
import {
  formatOriginName,
  isBackupOwnedBy,
  loadBackupOwnerIdentity,
  type OriginLabel,
} from "../../data/catalog/backup-ownership.ts";
import { parseKeyCounts } from "../../data/catalog/key-counts.ts";
import { computeLoadFingerprint } from "../../data/scratch/load-fingerprint.ts";
import { verifyRdb } from "../../data/scratch/verify-rdb.ts";
import { InsufficientMemoryError } from "../../data/scratch/scratch-memory.ts";
import { withScratchServer } from "../../data/scratch/scratch-server.ts";
import { SCRATCH_COMMAND_NAMES } from "../../data/scratch/hidden-commands.ts";
import {
  getRequiredDatabaseCount,
  selectSharedDataLoadingSettings,
  SCRATCH_DATABASE_COUNT,
} from "../../data/scratch/load-settings.ts";
import type { FetchedRestoreData, RestoreSource, RestoreSourceRequest } from "./restore-source.ts";
import { fetchRestoreRdb, SCRATCH_SAVE_TIMEOUT_MS } from "./fetch-restore-rdb.ts";
import { listOneWayWarnings, throwWithFormat } from "./unsupported-formats.ts";
import { checkRdbIntegrity } from "../../data/scratch/rdb-integrity.ts";

/**
 * Fetches the data for a restore to a local RDB file and verifies that it loads. Throws, without changing the
 * cluster, if that fails.
 *
 * Counts the keys that have expired since the data was written, which a master deletes as soon as it loads
 * them. With `keepExpired`, they are kept without a TTL.
 */
export async function prepareRestoreSource(request: RestoreSourceRequest): Promise<RestoreSource> {
  const { manifest, archivedBy, warningIfEmpty, damage = [], ...file } = await fetchRestoreRdb(request);
  const server = await detectInstalledServerBuild(request.ctx, request.action);
  const contents = await (manifest === null
    ? measureRdb(request, file.rdb)
    : measureBackup(request, manifest, file.rdb, server));
  const data = { ...file, ...contents, ...(damage.length > 0 && { ignoredProblems: damage }) };
  if (warningIfEmpty !== undefined && !request.acceptsEmpty && sumKeyCounts(data.keys) === 0)
    request.ctx.report(warningIfEmpty, { level: "warn" });
  const warnings = [...(data.warnings ?? []), ...(await listOneWayWarnings(data.rdb, server))];
  const expiredCount = await checkRdbIntegrity(request, data.rdb);
  const updatedCounts =
    expiredCount > 0 && request.keepExpired ? await persistExpiredKeys(request, data) : {};
  const fromCluster = await findOtherSourceCluster(request, manifest, archivedBy);
  return {
    ...data,
    ...updatedCounts,
    ...(warnings.length > 0 && { warnings }),
    serverVersion: server.version,
    expired: expiredCount,
    ...(fromCluster !== null && { fromCluster }),
  };
}

/** Returns the name of the cluster that `--from-cluster` has selected, or that owns the backup if the target does not. */
async function findOtherSourceCluster(
  { ctx, owner }: RestoreSourceRequest,
  manifest: BackupManifest | null,
  archivedBy: OriginLabel | undefined,
): Promise<string | null> {
  if (owner.source !== undefined) return formatOriginName(owner.source);
  // A cluster that has never started selects the archive of the only other cluster with its name.
  if (archivedBy !== undefined && owner.origin === null) return formatOriginName(archivedBy);
  if (manifest === null) return null;
  const isOwn = isBackupOwnedBy(await loadBackupOwnerIdentity(ctx), getBackupOwnershipFields(manifest));
  return isOwn ? null : formatOriginName(manifest);
}

type RdbContents = Omit<FetchedRestoreData, "source" | "storeLocation" | "rdb" | "warnings">;

/**
 * Loads a backup, and compares it with what its source held.
 *
 * A backup is not loaded again if it has passed verification with the same server and settings. Nor is any verified
 * backup if there is not enough memory while the cluster runs; the restore itself has that memory, because it stops the
 * cluster first. A manifest can lie about that, so `checkRdbIntegrity` must never depend on it. See
 * docs/decisions/backup-verification.md.
 */
async function measureBackup(
  request: RestoreSourceRequest,
  manifest: BackupManifest,
  rdb: string,
  server: Release,
): Promise<RdbContents> {
  const { expected, verified } = manifest;
  const settings = selectSharedDataLoadingSettings(request.ctx.topology.redis.nodes);
  const { counts, memoryBytes, problems } =
    verified?.ok === true && verified.load?.fingerprint === computeLoadFingerprint(server, settings, expected)
      ? { counts: expected, memoryBytes: verified.load.memoryBytes, problems: [] }
      : await verifyForRestore(request, manifest, rdb);
  return {
    keys: counts.keys,
    expires: countVolatileKeys(counts),
    size: { memoryBytes, rdbBytes: manifest.rdb.bytes, databases: getRequiredDatabaseCount(counts.keys) },
    ignoredProblems: problems,
  };
}

/** Loads an RDB file without a manifest on a scratch server, to count its keys and measure its size. */
async function measureRdb({ ctx, action, signal }: RestoreSourceRequest, rdb: string): Promise<RdbContents> {
  const scratchOptions = {
    rdb,
    databases: SCRATCH_DATABASE_COUNT,
    action: `${action}: loading the data into a temporary server`,
    signal,
  };
  const info = await withScratchServer(ctx, scratchOptions, (redis) => queryInfo(redis)).catch(
    (error: unknown) => throwWithFormat(action, rdb, error),
  );
  const counts = parseKeyCounts(info);
  const { keys } = counts;
  const memoryBytes = getMemoryInfo(info).usedBytes ?? 0;
  const size = { memoryBytes, rdbBytes: (await stat(rdb)).size, databases: getRequiredDatabaseCount(keys) };
  return { keys, expires: countVolatileKeys(counts), size, ignoredProblems: null };
}

/**
 * Verifies an RDB whose checksums match its manifest.
 *
 * @returns its key counts, the memory that it needs (bytes), and the problems that `force` has overridden
 * @throws if no server can load it, and without `force` also if it differs from its source or cannot be
 *   verified
 */
async function verifyForRestore(
  { ctx, action, signal, force }: RestoreSourceRequest,
  { id, expected, databases, memoryBytes, verified: previousResult }: BackupManifest,
  rdb: string,
): Promise<{ counts: KeyCounts; memoryBytes: number; problems: string[] }> {
  const scratchOptions = {
    rdb,
    databases,
    action: `${action}: loading the backup into a temporary server`,
    signal,
  };
  const overrideHint = advise`run ${vedette`restore ${id} --force`} to restore it anyway (its checksum matches)`;
  try {
    const { verified, counts, ...result } = await verifyRdb(ctx, scratchOptions, {
      expected,
      memoryBytes,
      full: null,
    });
    const { ok, problems } = verified;
    if (counts !== null && (ok || force)) return { counts, memoryBytes: result.memoryBytes, problems };
    throw new VedetteError(`${action}: ${id} failed verification: ${problems.join("; ")}`, {
      next: advise`choose another backup (${vedette`backup list`})${counts === null ? "" : advise`, or ${overrideHint}`}`,
    });
  } catch (error) {
    if (!(error instanceof InsufficientMemoryError)) throw error;
    if (previousResult?.ok === true) {
      ctx.report(
        `${error.message}; skipping verification, because the backup was already verified at ${previousResult.at}`,
      );
      return { counts: expected, memoryBytes, problems: [] };
    }
    if (!force)
      throw new VedetteError(`${action}: ${id} cannot be verified`, {
        cause: error,
        next: joinAdvice([error.remedy ?? "fix the cause", overrideHint], "; or "),
      });
    const problems = [...(previousResult?.problems ?? []), "there is not enough memory to verify the backup"];
    return { counts: expected, memoryBytes, problems };
  }
}

/** A Lua script that removes the TTL from every expired key in the selected database. */
const PERSIST_EXPIRED_SCRIPT = `pcall(redis.replicate_commands)
local cursor = '0'
repeat
  local found = redis.call('SCAN', cursor, 'COUNT', 1000)
  cursor = found[1]
  for _, key in ipairs(found[2]) do
    if redis.call('PTTL', key) == 0 then redis.call('PERSIST', key) end
  end
until cursor == '0'`;

/**
 * Rewrites the RDB so that its expired keys are kept without a TTL.
 *
 * Clients cannot see an expired key, and writing to one deletes it. Only commands in an AOF can access it,
 * because no key expires while a server is loading (db.c, keyIsExpired). The RDB is therefore used as the
 * preamble of an AOF, followed by commands that remove the TTLs.
 */
async function persistExpiredKeys(
  { ctx, action, dir, signal }: RestoreSourceRequest,
  { rdb, keys, size }: FetchedRestoreData,
): Promise<Pick<RestoreSource, "keys" | "expires">> {
  const step = `${action}: removing the TTL from expired keys`;
  const file = "revive.aof";
  await rename(rdb, join(dir, file));
  const commands = Object.keys(keys).flatMap((db) => [
    ["SELECT", db.slice(2)],
    [SCRATCH_COMMAND_NAMES.EVAL, PERSIST_EXPIRED_SCRIPT, "0"],
  ]);
  await appendFile(join(dir, file), Buffer.concat(commands.map(encodeRespCommand)));
  // `checkRdbIntegrity` has checked that no other commands follow the RDB data.
  const appendOnly = { dir: null, file, commands: ["SAVE"] };
  const scratchOptions = {
    rdb,
    databases: size.databases,
    memoryBytes: size.memoryBytes,
    appendOnly,
    savesRdb: true,
    action: step,
    signal,
  };
  return withScratchServer(ctx, scratchOptions, async (redis) => {
    await redis.callWithTimeout(SCRATCH_SAVE_TIMEOUT_MS, "SAVE");
    const counts = parseKeyCounts(await queryInfo(redis, "keyspace"));
    return { keys: counts.keys, expires: countVolatileKeys(counts) };
  });
}
