import { createReadStream, createWriteStream } from "node:fs";
import { cp, lstat, readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { describeError, VedetteError } from "../../../base/errors.ts";
import { getMemoryInfo } from "../../../redis/info.ts";
import { countVolatileKeys } from "../backup-manifest.ts";
import { STREAM_CHUNK_BYTES, ChecksumStream, pipeWithCleanup } from "../encoding/checksum-stream.ts";
import { decodeBackupStream } from "../encoding/backup-encoding.ts";
import { getUsableLocalBytes } from "../free-space.ts";
import { withScratchServer } from "../verification/scratch-server.ts";
import {
  getRequiredDatabaseCount,
  selectSharedDataLoadingSettings,
  selectAofCommandRenames,
} from "./load-settings.ts";
import type { FetchedRestoreData, RestoreSourceRequest } from "./restore-source.ts";
import { queryInfo } from "../../../redis/connection.ts";
import { parseKeyCounts } from "../rdb-snapshot.ts";

/** The `databases` setting of a scratch server that loads a file with unknown contents. */
export const SCRATCH_DATABASE_COUNT = 1024;

/** The commands that are sent to a scratch server after it has loaded an AOF. They never appear in an AOF. */
const LOADER_COMMANDS = ["INFO", "SAVE"];

/** Timeout for `SAVE` on a scratch server. It is very long because `SAVE` reports no progress. */
export const SCRATCH_SAVE_TIMEOUT_MS = 24 * 3_600_000;

/**
 * Prepares a restore from the RDB file or AOF directory that the request names, which may come from any Redis
 * server.
 */
export async function fetchRestoreDataFromPath(request: RestoreSourceRequest): Promise<FetchedRestoreData> {
  const path = resolve(request.cwd, request.source);
  return { ...(await convertAndMeasureDataAtPath(request, path)), source: path, storeLocation: null };
}

/**
 * Converts the file or directory at a path to an RDB, and loads it on a scratch server to count its keys and
 * measure its size.
 */
export async function convertAndMeasureDataAtPath(
  request: RestoreSourceRequest,
  path: string,
): Promise<Omit<FetchedRestoreData, "source" | "storeLocation">> {
  const { ctx, action, signal, dir } = request;
  const stats = await stat(path).catch((cause: unknown) => {
    throw new VedetteError(`${action}: reading ${path}`, { cause });
  });
  const rdb = join(dir, "dump.rdb");
  if (stats.isDirectory()) await convertAofToRdb(request, path, rdb);
  else await unpackRdbFile(request, path, rdb);
  const scratchOptions = {
    rdb,
    databases: SCRATCH_DATABASE_COUNT,
    action: `${action}: loading the data into a temporary server`,
    signal,
  };
  const info = await withScratchServer(ctx, scratchOptions, (redis) => queryInfo(redis));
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
    const plain = await decodeBackupStream(
      createReadStream(path, { highWaterMark: STREAM_CHUNK_BYTES }),
      packed,
      identities,
    );
    const sizeLimited = pipeWithCleanup(
      plain,
      new ChecksumStream(() => {}, await getUsableLocalBytes(dirname(rdb))),
    );
    await pipeline(sizeLimited, createWriteStream(rdb, { flags: "wx", mode: 0o600 }), { signal });
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof VedetteError) throw error;
    throw new VedetteError(`${action}: reading ${path}: ${describeError(error)}`, { cause: error });
  }
}

/** Loads an AOF directory on a scratch server and saves the data as an RDB. */
async function convertAofToRdb(
  { ctx, action, signal, dir }: RestoreSourceRequest,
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
    settings: [
      ...selectSharedDataLoadingSettings(nodes),
      ...selectAofCommandRenames(nodes[0].directives, LOADER_COMMANDS),
    ],
  };
  await withScratchServer(ctx, scratchOptions, (redis) =>
    redis.callWithTimeout(SCRATCH_SAVE_TIMEOUT_MS, "SAVE"),
  );
}
