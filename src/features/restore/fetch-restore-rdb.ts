import { createReadStream } from "node:fs";
import { stat, cp, lstat, readdir, realpath } from "node:fs/promises";
import { join, dirname, basename, resolve } from "node:path";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { VedetteError, describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { queryInfo } from "../../redis/connection.ts";
import { getStatsInfo } from "../../redis/info.ts";
import { parseTimestamp } from "../../terminal/time-options.ts";
import { includeHiddenBackup } from "../../data/catalog/backup-catalog.ts";
import { decodeBackupStream } from "../../data/store/encoding/backup-encoding.ts";
import {
  STREAM_CHUNK_BYTES,
  ChecksumStream,
  pipeWithCleanup,
} from "../../data/store/encoding/checksum-stream.ts";
import { getUsableLocalBytes } from "../../data/store/free-space.ts";
import { isSafetyCopyId } from "../../data/copies/copy-catalog.ts";
import { adviseOnDataDirectory } from "./data-directory-advice.ts";
import { DamagedCopyError, fetchSafetyCopy } from "./fetch-copy.ts";
import { listDroppedFieldWarnings } from "../../data/scratch/dropped-fields.ts";
import { fetchRdb } from "../../data/catalog/fetch-rdb.ts";
import { DataLoadRejectedError, withScratchServer } from "../../data/scratch/scratch-server.ts";
import {
  selectSharedDataLoadingSettings,
  selectAofCommandRenames,
  SCRATCH_DATABASE_COUNT,
} from "../../data/scratch/load-settings.ts";
import { REPLACED_VALUES_ID_PATTERN } from "../../cluster/recovery/safety-copy-id.ts";
import { fetchReplacedValues } from "../../data/keys/replaced-values.ts";
import { findSourceBackup } from "./open-source-backups.ts";
import { isRestorePath, type FetchedRdb, type RestoreSourceRequest } from "./restore-source.ts";
import { formatLocalHostSuffix } from "../../config/topology.ts";
import { assertRdbHeader } from "./unsupported-formats.ts";
import { rebuildAofAtTime } from "../../data/archive/read/point-in-time.ts";
import { parseEncodedName } from "../../data/store/encoding/encoded-name.ts";

/** The commands that are sent to a scratch server after it has loaded an AOF. They never appear in an AOF. */
const LOADER_COMMANDS = ["INFO", "SAVE"];

/** Timeout for `SAVE` on a scratch server. It is very long because `SAVE` reports no progress. */
export const SCRATCH_SAVE_TIMEOUT_MS = 24 * 3_600_000;

/** Fetches the data for a restore to an RDB file in the request's directory. The caller must check that it loads. */
export async function fetchRestoreRdb(request: RestoreSourceRequest): Promise<FetchedRdb> {
  const time = parseRestoreTime(request.source);
  if (time !== null) return fetchFromArchive(request, time);
  if (isSafetyCopyId(request.source)) return fetchFromSafetyCopy(request);
  if (REPLACED_VALUES_ID_PATTERN.test(request.source)) {
    const { source } = request;
    const path = await fetchReplacedValues(request.sourceCtx ?? request.ctx, source, request);
    return { source, storeLocation: null, ...(await convertToRdb(request, path)), manifest: null };
  }
  if (!isRestorePath(request.source)) return fetchFromBackup(request);
  const path = resolve(request.cwd, request.source);
  return { source: path, storeLocation: null, ...(await convertToRdb(request, path)), manifest: null };
}

/**
 * Parses a point in time in the format of the restore record (`2026-01-31T12:00:03Z`) to Unix ms. Returns
 * null for any other text.
 */
function parseRestoreTime(source: string): number | null {
  return /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/.test(source) ? (parseTimestamp(source)?.time ?? null) : null;
}

/** Fetches a backup from the store, and compares its checksums with its manifest. */
async function fetchFromBackup(request: RestoreSourceRequest): Promise<FetchedRdb> {
  const { ctx, owner, source, identities, dir, action, signal } = request;
  const { store } = await includeHiddenBackup(request, source, ctx.report);
  const manifest = await findSourceBackup({ store, owner }, source, action);
  const rdb = join(dir, "dump.rdb");
  const onBytes = (done: number) => request.onBytes(done, manifest.bytes);
  await fetchRdb({ store, manifest, identities, action, signal, onBytes }, rdb);
  return { source: manifest.id, storeLocation: store.location, rdb, manifest };
}

async function fetchFromSafetyCopy(request: RestoreSourceRequest): Promise<FetchedRdb> {
  const { source, action, dir } = request;
  const { path, ...findings } = await fetchSafetyCopy(request);
  const rdb = join(dir, "dump.rdb");
  if (path !== rdb) findings.warnings.push(...(await convertAofToRdb(request, path, rdb)));
  else
    await assertRdbHeader(action, rdb).catch(() => {
      throw new DamagedCopyError(action, ["its data file is not an RDB file"], false);
    });
  return { source, storeLocation: null, rdb, manifest: null, ...findings };
}

/** Rebuilds the cluster's data at a point in time (Unix ms) from the AOF archive. */
async function fetchFromArchive(request: RestoreSourceRequest, time: number): Promise<FetchedRdb> {
  const { path, store, archivedBy, next } = await rebuildAofAtTime(request, time);
  return {
    source: request.source,
    storeLocation: store.location,
    ...(await convertToRdb(request, path)),
    manifest: null,
    ...(archivedBy && { archivedBy }),
    // A replacement cluster has archived its empty data set since it started.
    warningIfEmpty: `warning: the archive has no keys at that time; ${formatAdvice(next)}`,
  };
}

/** Converts an RDB file or an AOF directory, which may come from any Redis server, to an RDB file. */
async function convertToRdb(
  request: RestoreSourceRequest,
  path: string,
): Promise<Pick<FetchedRdb, "rdb" | "warnings">> {
  const { ctx, action, dir } = request;
  const stats = await stat(path).catch((cause: unknown) => {
    throw new VedetteError(`${action}: reading ${path}${formatLocalHostSuffix(ctx.topology)}`, {
      cause,
    });
  });
  const rdb = join(dir, "dump.rdb");
  let warnings: string[] = [];
  if (stats.isDirectory()) warnings = await convertAofToRdb(request, path, rdb);
  else await unpackRdbFile(request, path, rdb);
  await assertRdbHeader(action, rdb);
  return { rdb, ...(warnings.length > 0 && { warnings }) };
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
  try {
    // Read the limit first: a stream that fails before it has a reader crashes the process.
    const maxBytes = await getUsableLocalBytes(dirname(rdb));
    const plain = await decodeBackupStream(
      createReadStream(path, { highWaterMark: STREAM_CHUNK_BYTES }),
      { ...parseEncodedName(path), file: path },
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

/** Loads an AOF directory on a scratch server and saves the data as an RDB. Returns warnings about what the data lacks. */
async function convertAofToRdb(
  { ctx, action, signal, dir, force }: RestoreSourceRequest,
  path: string,
  rdb: string,
): Promise<string[]> {
  const manifest = (await readdir(path)).find((each) => each.endsWith(".manifest"));
  if (manifest === undefined)
    throw new VedetteError(`${action}: ${path} does not contain an AOF manifest`, {
      next: await adviseOnDataDirectory(path),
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
    // Redis 6 records SCRIPT LOAD, which only compiles a script. The commands that run one stay disabled.
    appendOnly: {
      dir: name,
      file: manifest.replace(/\.manifest$/, ""),
      commands: [...LOADER_COMMANDS, "SCRIPT"],
    },
    savesRdb: true,
    settings: [
      ...selectSharedDataLoadingSettings(nodes),
      ...selectAofCommandRenames(nodes[0].directives, LOADER_COMMANDS),
    ],
  };
  return withScratchServer(ctx, scratchOptions, async (redis) => {
    // Redis skips a command that fails, such as one with an option of a newer version.
    const { rejectedCommands } = getStatsInfo(await queryInfo(redis, "stats"));
    if (rejectedCommands && !force)
      throw new DataLoadRejectedError(
        `${scratchOptions.action}: the cluster's server has rejected ${rejectedCommands} of the commands in the AOF, so the data would be incomplete`,
        { next: "restore it with the server version that wrote it, or add --force to restore the rest" },
      );
    await redis.callWithTimeout(SCRATCH_SAVE_TIMEOUT_MS, "SAVE");
    return listDroppedFieldWarnings(redis, join(dir, name), scratchOptions.appendOnly.file);
  });
}
