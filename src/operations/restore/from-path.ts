import { createReadStream, createWriteStream } from "node:fs";
import { cp, lstat, readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { describeError, VedetteError } from "../../errors.ts";
import { getMemoryInfo } from "../../redis/info.ts";
import { countVolatileKeys } from "../backup/manifest.ts";
import { STREAM_CHUNK_BYTES, ChecksumStream, pipeWithCleanup } from "../backup/packing/meter.ts";
import { decodeBackupStream } from "../backup/packing/packing.ts";
import { getUsableLocalBytes } from "../backup/room.ts";
import { withScratchServer } from "../backup/proof/scratch-server.ts";
import {
  getRequiredDatabaseCount,
  selectSharedLoadSettings,
  selectAofCommandRenames,
} from "../plans/load-settings.ts";
import type { FetchedRestoreData, RestoreSourceRequest } from "./source.ts";
import { queryInfo } from "../../redis/client.ts";
import { parseKeyCounts } from "../backup/snapshot.ts";

/** Databases of a server that loads a file of which nothing is known. */
export const SCRATCH_DATABASE_COUNT = 1024;

/** To a server that has read an append-only file, in which they never stand. */
const LOADER_COMMANDS = ["INFO", "SAVE"];

/** Saving has no progress that anybody could wait for: ms. */
export const SCRATCH_SAVE_TIMEOUT_MS = 24 * 3_600_000;

/** A dump.rdb or an append-only directory of anybody, as an RDB that was loaded. */
export async function fetchFromPath(request: RestoreSourceRequest): Promise<FetchedRestoreData> {
  const path = resolve(request.cwd, request.source);
  return { ...(await loadDataFromPath(request, path)), source: path, storeLocation: null };
}

/** The data at a path, as an RDB that was loaded. */
export async function loadDataFromPath(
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
  const scratchOptions = { rdb, databases: SCRATCH_DATABASE_COUNT, action: `${action}: loading it`, signal };
  const info = await withScratchServer(ctx, scratchOptions, (redis) => queryInfo(redis));
  const counts = parseKeyCounts(info);
  const { keys } = counts;
  const memoryBytes = getMemoryInfo(info).usedBytes ?? 0;
  const size = { memoryBytes, rdbBytes: (await stat(rdb)).size, databases: getRequiredDatabaseCount(keys) };
  return { rdb, keys, expires: countVolatileKeys(counts), size, ignoredProblems: null };
}

/** A plain RDB, or one that was packed as backups are: their names tell how. */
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

/** Has a server read somebody's append-only directory, and write what it holds as an RDB. */
async function convertAofToRdb(
  { ctx, action, signal, dir }: RestoreSourceRequest,
  path: string,
  rdb: string,
): Promise<void> {
  const manifest = (await readdir(path)).find((each) => each.endsWith(".manifest"));
  if (manifest === undefined)
    throw new VedetteError(`${action}: ${path} holds no manifest of an append-only file`, {
      next: "name a dump.rdb, or the appendonlydir of a Redis 7",
    });
  const name = basename(path);
  // The server may mend its end, or write a new base. Through a link it would do so elsewhere, in any file of ours.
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
      ...selectSharedLoadSettings(nodes),
      ...selectAofCommandRenames(nodes[0].directives, LOADER_COMMANDS),
    ],
  };
  await withScratchServer(ctx, scratchOptions, (redis) =>
    redis.callWithTimeout(SCRATCH_SAVE_TIMEOUT_MS, "SAVE"),
  );
}
