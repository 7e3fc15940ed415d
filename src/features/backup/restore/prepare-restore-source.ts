import { createReadStream } from "node:fs";
import { appendFile, rename, stat, cp, lstat, readdir, realpath } from "node:fs/promises";
import { join, dirname, basename, resolve } from "node:path";
import { writeStreamToFile } from "../../../base/stream-to-file.ts";
import { VedetteError, describeError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, joinAdvice, vedette } from "../../../base/remedy.ts";
import { detectInstalledServerBuild } from "../../../engine/installed-server.ts";
import { runRdbCheck } from "../../../engine/run-rdb-check.ts";
import { queryInfo } from "../../../redis/connection.ts";
import { getStatsInfo, getMemoryInfo } from "../../../redis/info.ts";
import { encodeRespCommand } from "../../../redis/replication-stream.ts";
import { parseTimestamp } from "../../../terminal/time-options.ts";
import {
  findAofChainsCoveringTime,
  listAofChainFiles,
  formatWindow,
  type ArchiveChain,
} from "../archive/archive-chain.ts";
import { adviseOnArchiveTime, selectChainsForTime } from "../archive/archive-origins.ts";
import { readAofChainCatalog } from "../archive/chain-store.ts";
import { rebuildAofDirectory } from "../archive/rebuild-aof.ts";
import { countVolatileKeys, sumKeyCounts, type BackupManifest, type KeyCounts } from "../backup-manifest.ts";
import { findBackup, includeHiddenBackup } from "../catalog/backup-catalog.ts";
import { formatOriginName, selectRestoreCandidates } from "../catalog/backup-ownership.ts";
import { decodeBackupStream } from "../encoding/backup-encoding.ts";
import { STREAM_CHUNK_BYTES, ChecksumStream, pipeWithCleanup } from "../encoding/checksum-stream.ts";
import { getUsableLocalBytes } from "../free-space.ts";
import { parseKeyCounts } from "../rdb-snapshot.ts";
import { tryIncludeHiddenBackups, type BackupStore } from "../store/backup-store.ts";
import {
  parseRdbEndOffset,
  parseExpiredKeyCount,
  verifyRdb,
  assertFreeMemory,
} from "../verification/verify-rdb.ts";
import { fetchRdb } from "../verification/fetch-rdb.ts";
import { InsufficientMemoryError, withScratchServer } from "../verification/scratch-server.ts";
import {
  getRequiredDatabaseCount,
  selectSharedDataLoadingSettings,
  selectAofCommandRenames,
} from "./load-settings.ts";
import {
  isRestorePath,
  type FetchedRestoreData,
  type RestoreSource,
  type RestoreSourceRequest,
} from "./restore-source.ts";
import { formatLocalHostSuffix } from "../../../config/topology.ts";
import { assertRdbHeader, SINGLE_FILE_AOF_ADVICE, throwWithFormat } from "./unsupported-formats.ts";

/**
 * Fetches the data for a restore to a local RDB file and verifies that it loads. Throws, without changing the
 * cluster, if that fails.
 *
 * Counts the keys that have expired since the data was written, which a master deletes as soon as it loads
 * them. With `keepExpired`, they are kept without a TTL.
 */
export async function prepareRestoreSource(request: RestoreSourceRequest): Promise<RestoreSource> {
  const data = await fetchRestoreData(request);
  const { version: serverVersion } = await detectInstalledServerBuild(request.ctx, request.action);
  const expiredCount = await checkRdbIntegrity(request, data.rdb);
  const updatedCounts =
    expiredCount > 0 && request.keepExpired ? await persistExpiredKeys(request, data) : {};
  return { ...data, ...updatedCounts, serverVersion, expired: expiredCount };
}

async function fetchRestoreData(request: RestoreSourceRequest): Promise<FetchedRestoreData> {
  const time = parseRestoreTime(request.source);
  if (time !== null) return fetchFromArchive(request, time);
  return isRestorePath(request.source) ? fetchRestoreDataFromPath(request) : fetchFromBackup(request);
}

/**
 * Parses a point in time in the format of the restore record (`2026-01-31T12:00:03Z`) to Unix ms. Returns
 * null for any other text.
 */
function parseRestoreTime(source: string): number | null {
  return /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/.test(source) ? (parseTimestamp(source)?.time ?? null) : null;
}

/**
 * Fetches a backup from the store, loads it, and compares it with what its source held.
 *
 * A previously verified backup is not loaded again if there is not enough memory while the cluster runs. The
 * restore itself has that memory, because it stops the cluster first.
 */
async function fetchFromBackup(request: RestoreSourceRequest): Promise<FetchedRestoreData> {
  const { ctx, owner, source, identities, dir, action, signal } = request;
  const { store } = await includeHiddenBackup(request, source, ctx.report);
  const manifest = await findBackup({ store, owner }, source, action);
  const rdb = join(dir, "dump.rdb");
  const onBytes = (done: number) => request.onBytes(done, manifest.bytes);
  await fetchRdb({ store, manifest, identities, action, signal, onBytes }, rdb);
  const { counts, memoryBytes, problems } = await verifyForRestore(request, manifest, rdb);
  return {
    source: manifest.id,
    storeLocation: store.location,
    rdb,
    keys: counts.keys,
    expires: countVolatileKeys(counts),
    size: { memoryBytes, rdbBytes: manifest.rdb.bytes, databases: getRequiredDatabaseCount(counts.keys) },
    ignoredProblems: problems,
  };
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

/** Rebuilds the cluster's data at a point in time (Unix ms) from the AOF archive. */
async function fetchFromArchive(request: RestoreSourceRequest, time: number): Promise<FetchedRestoreData> {
  const { ctx, owner, action } = request;
  const store = await includeHiddenChains(request, time);
  const catalog = await readAofChainCatalog(store, owner);
  const chains = selectRestoreCandidates(owner, catalog.own, catalog.others);
  const covering = selectChainsForTime(owner, chains, time);
  const next = adviseOnArchiveTime(owner, { restorable: chains, others: catalog.others }, time);
  if (covering.length === 0) {
    const problem =
      chains.length === 0
        ? `${store.location} has no AOF archive of this cluster`
        : `the archive in ${store.location} does not cover the requested time`;
    const [unreadable] = catalog.unreadable;
    const detail = unreadable === undefined ? "" : `; ${unreadable.id} cannot be read: ${unreadable.reason}`;
    throw new VedetteError(`${action}: ${problem}${detail}`, { next });
  }
  const path = await rebuildFromFirstUsableChain({ ...request, store }, covering, time);
  const data = await convertAndMeasureDataAtPath(request, path);
  // A replacement cluster has archived its empty data set since it started.
  if (sumKeyCounts(data.keys) === 0)
    ctx.report(`warning: the archive has no keys at that time; ${formatAdvice(next)}`, { level: "warn" });
  return { ...data, source: request.source, storeLocation: store.location };
}

/**
 * Returns a store that includes hidden archive files, but only if the visible files do not cover `time`.
 * Listing them is expensive, because an archive can have millions of object versions.
 */
async function includeHiddenChains(
  { ctx, store, owner }: RestoreSourceRequest,
  time: number,
): Promise<BackupStore> {
  if (store.includeHidden === undefined) return store;
  const { own, others } = await readAofChainCatalog(store, owner);
  const visible = new Set((await store.list()).map(({ name }) => name));
  const isComplete = (chain: ArchiveChain) => listAofChainFiles(chain).every((file) => visible.has(file));
  if (findAofChainsCoveringTime(selectRestoreCandidates(owner, own, others), time).some(isComplete))
    return store;
  return tryIncludeHiddenBackups(store, "chain-", ctx.report);
}

/**
 * Tries each chain in turn and returns the path of the first successful rebuild, so that a damaged or forged
 * chain cannot mask an intact one that covers the same time.
 */
async function rebuildFromFirstUsableChain(
  request: RestoreSourceRequest,
  chains: readonly ArchiveChain[],
  time: number,
): Promise<string> {
  const { ctx, signal } = request;
  let firstError: unknown = null;
  for (const chain of chains) {
    ctx.report(`reading archive chain ${chain.id} (from ${chain.node} of ${formatOriginName(chain)})`);
    const unobserved = chain.unobserved.find(({ from, until }) => from <= time && time <= until);
    if (unobserved !== undefined)
      ctx.report(
        `warning: no supervisor observed ${chain.node} from ${formatWindow(unobserved)}; if it was behind its master, the restored data is older than the requested time`,
        { level: "warn" },
      );
    try {
      return await rebuildAofDirectory(request, chain, time);
    } catch (error) {
      signal.throwIfAborted();
      firstError ??= error;
      if (chain !== chains.at(-1))
        ctx.report(`${describeError(error)}; trying another archive chain that covers the requested time`);
    }
  }
  throw firstError;
}

/**
 * Checks an RDB with `redis-check-rdb` and returns the number of expired keys. Throws if any bytes follow the
 * RDB data.
 *
 * The RDB becomes the start of a node's AOF, where Redis executes trailing bytes as commands, bypassing all
 * access control (aof.c, loadSingleAppendOnlyFile). With `ACL SETUSER`, an attacker who can write to the
 * backup store would become an administrator. A server that loads the file as a plain RDB never reads those
 * bytes.
 */
async function checkRdbIntegrity(
  { ctx, action, signal }: RestoreSourceRequest,
  rdb: string,
): Promise<number> {
  const step = `${action}: checking the RDB file`;
  const output = await runRdbCheck(ctx, step, rdb, signal);
  const [expiredCount, endOffset] = [parseExpiredKeyCount(output), parseRdbEndOffset(output)];
  if (expiredCount === null || endOffset === null)
    throw new VedetteError(
      `${step}: redis-check-rdb did not report the expired key count or the end of the data`,
    );
  const trailingBytes = (await stat(rdb)).size - endOffset;
  if (trailingBytes === 0) return expiredCount;
  throw new VedetteError(
    `${action}: the RDB file has ${trailingBytes} extra bytes after its data, which the nodes would execute as commands; nothing was changed`,
    {
      code: "REFUSED",
      next: advise`if it is a single-file AOF from Redis 6, ${SINGLE_FILE_AOF_ADVICE}; otherwise find out who wrote that file, and choose another backup (${vedette`backup list`})`,
    },
  );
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
  assertFreeMemory(ctx, step, size.memoryBytes);
  const file = "revive.aof";
  await rename(rdb, join(dir, file));
  const commands = Object.keys(keys).flatMap((db) => [
    ["SELECT", db.slice(2)],
    ["EVAL", PERSIST_EXPIRED_SCRIPT, "0"],
  ]);
  await appendFile(join(dir, file), Buffer.concat(commands.map(encodeRespCommand)));
  // `checkRdbIntegrity` has checked that no other commands follow the RDB data.
  const appendOnly = { dir: null, file, commands: ["EVAL", "SAVE"] };
  const scratchOptions = { rdb, databases: size.databases, appendOnly, savesRdb: true, action: step, signal };
  return withScratchServer(ctx, scratchOptions, async (redis) => {
    await redis.callWithTimeout(SCRATCH_SAVE_TIMEOUT_MS, "SAVE");
    const counts = parseKeyCounts(await queryInfo(redis, "keyspace"));
    return { keys: counts.keys, expires: countVolatileKeys(counts) };
  });
}

/** The `databases` setting of a scratch server that loads a file with unknown contents. */
export const SCRATCH_DATABASE_COUNT = 1024;

/** The commands that are sent to a scratch server after it has loaded an AOF. They never appear in an AOF. */
const LOADER_COMMANDS = ["INFO", "SAVE"];

/** Timeout for `SAVE` on a scratch server. It is very long because `SAVE` reports no progress. */
const SCRATCH_SAVE_TIMEOUT_MS = 24 * 3_600_000;

/**
 * Prepares a restore from the RDB file or AOF directory that the request names, which may come from any Redis
 * server.
 */
async function fetchRestoreDataFromPath(request: RestoreSourceRequest): Promise<FetchedRestoreData> {
  const path = resolve(request.cwd, request.source);
  return { ...(await convertAndMeasureDataAtPath(request, path)), source: path, storeLocation: null };
}

/**
 * Converts the file or directory at a path to an RDB, and loads it on a scratch server to count its keys and
 * measure its size.
 */
async function convertAndMeasureDataAtPath(
  request: RestoreSourceRequest,
  path: string,
): Promise<Omit<FetchedRestoreData, "source" | "storeLocation">> {
  const { ctx, action, signal, dir } = request;
  const stats = await stat(path).catch((cause: unknown) => {
    throw new VedetteError(`${action}: reading ${path}${formatLocalHostSuffix(ctx.topology)}`, {
      cause,
    });
  });
  const rdb = join(dir, "dump.rdb");
  if (stats.isDirectory()) await convertAofToRdb(request, path, rdb);
  else await unpackRdbFile(request, path, rdb);
  await assertRdbHeader(action, rdb);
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
  return { rdb, keys, expires: countVolatileKeys(counts), size, ignoredProblems: null };
}

/**
 * Copies an RDB file to `rdb`. A `.gz` or `.age` extension means that it is compressed or encrypted like a
 * backup, and must be unpacked.
 */
async function unpackRdbFile(
  { action, signal, identities }: RestoreSourceRequest,
  path: string,
  rdb: string,
): Promise<void> {
  const packed = {
    file: path,
    compression: /\.gz(?:\.age)?$/.test(path) ? ("gzip" as const) : ("none" as const),
    encryption: path.endsWith(".age") ? ("age" as const) : null,
  };
  try {
    // Read the limit first: a stream that fails before it has a reader crashes the process.
    const maxBytes = await getUsableLocalBytes(dirname(rdb));
    const plain = await decodeBackupStream(
      createReadStream(path, { highWaterMark: STREAM_CHUNK_BYTES }),
      packed,
      identities,
    );
    const sizeLimited = pipeWithCleanup(plain, new ChecksumStream(() => {}, maxBytes));
    await writeStreamToFile(sizeLimited, rdb, { flags: "wx", signal });
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof VedetteError) throw error;
    throw new VedetteError(`${action}: reading ${path}: ${describeError(error)}`, { cause: error });
  }
}

/** Loads an AOF directory on a scratch server and saves the data as an RDB. */
async function convertAofToRdb(
  { ctx, action, signal, dir, force }: RestoreSourceRequest,
  path: string,
  rdb: string,
): Promise<void> {
  const manifest = (await readdir(path)).find((each) => each.endsWith(".manifest"));
  if (manifest === undefined)
    throw new VedetteError(`${action}: ${path} does not contain an AOF manifest`, {
      next: "pass the path of a dump.rdb, or of an appendonlydir from Redis 7 or later",
    });
  const name = basename(path);
  // Work on a copy without symlinks: the server may truncate the AOF or write a new base, and through a
  // symlink it could overwrite any file that Vedette can write.
  const isNotSymlink = async (file: string) => !(await lstat(file)).isSymbolicLink();
  if (path !== join(dir, name))
    await cp(await realpath(path), join(dir, name), { recursive: true, filter: isNotSymlink });
  const { nodes } = ctx.topology.redis;
  const scratchOptions = {
    rdb,
    databases: SCRATCH_DATABASE_COUNT,
    action: `${action}: reading ${path}`,
    signal,
    appendOnly: { dir: name, file: manifest.replace(/\.manifest$/, ""), commands: LOADER_COMMANDS },
    savesRdb: true,
    settings: [
      ...selectSharedDataLoadingSettings(nodes),
      ...selectAofCommandRenames(nodes[0].directives, LOADER_COMMANDS),
    ],
  };
  await withScratchServer(ctx, scratchOptions, async (redis) => {
    // Redis skips a command that fails, such as one with an option of a newer version.
    const { rejectedCommands } = getStatsInfo(await queryInfo(redis, "stats"));
    if (rejectedCommands && !force)
      throw new VedetteError(
        `${scratchOptions.action}: the cluster's server has rejected ${rejectedCommands} of the commands in the AOF, so the data would be incomplete`,
        { next: "restore it with the server version that wrote it, or add --force to restore the rest" },
      );
    await redis.callWithTimeout(SCRATCH_SAVE_TIMEOUT_MS, "SAVE");
  });
}
