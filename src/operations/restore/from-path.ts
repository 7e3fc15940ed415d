import { createReadStream, createWriteStream } from "node:fs";
import { cp, lstat, readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { explain, VedetteError } from "../../errors.ts";
import { memoryInfo } from "../../redis/info.ts";
import { countVolatileKeys } from "../backup/manifest.ts";
import { CHUNK, Meter, through } from "../backup/packing/meter.ts";
import { unpack } from "../backup/packing/packing.ts";
import { roomHere } from "../backup/room.ts";
import { withScratch } from "../backup/proof/scratch-server.ts";
import { databasesFor, sharedLoadSettings, writtenNames } from "../plans/load-settings.ts";
import type { BroughtData, SourceRequest } from "./source.ts";
import { askInfo } from "../../redis/client.ts";
import { countsOf } from "../backup/snapshot.ts";

/** Databases of a server that loads a file of which nothing is known. */
export const MANY_DATABASES = 1024;

/** To a server that has read an append-only file, in which they never stand. */
const SENT = ["INFO", "SAVE"];

/** Saving has no progress that anybody could wait for: ms. */
export const SAVE_MS = 24 * 3_600_000;

/** A dump.rdb or an append-only directory of anybody, as an RDB that was loaded. */
export async function fromPath(request: SourceRequest): Promise<BroughtData> {
  const path = resolve(request.cwd, request.what);
  return { ...(await loadedFrom(request, path)), what: path, place: null };
}

/** The data at a path, as an RDB that was loaded. */
export async function loadedFrom(
  request: SourceRequest,
  path: string,
): Promise<Omit<BroughtData, "what" | "place">> {
  const { ctx, doing, signal, dir } = request;
  const found = await stat(path).catch((cause: unknown) => {
    throw new VedetteError(`${doing}: reading ${path}`, { cause });
  });
  const rdb = join(dir, "dump.rdb");
  if (found.isDirectory()) await fromAppendOnly(request, path, rdb);
  else await fromFile(request, path, rdb);
  const use = { rdb, databases: MANY_DATABASES, doing: `${doing}: loading it`, signal };
  const info = await withScratch(ctx, use, (redis) => askInfo(redis));
  const counts = countsOf(info);
  const { keys } = counts;
  const memoryBytes = memoryInfo(info).usedBytes ?? 0;
  const size = { memoryBytes, rdbBytes: (await stat(rdb)).size, databases: databasesFor(keys) };
  return { rdb, keys, expires: countVolatileKeys(counts), size, ignoredProblems: null };
}

/** A plain RDB, or one that was packed as backups are: their names tell how. */
async function fromFile(
  { doing, signal, identities }: SourceRequest,
  path: string,
  rdb: string,
): Promise<void> {
  const packed = {
    file: path,
    compression: /\.gz(?:\.age)?$/.test(path) ? ("gzip" as const) : ("none" as const),
    encryption: path.endsWith(".age") ? ("age" as const) : null,
  };
  try {
    const plain = await unpack(createReadStream(path, { highWaterMark: CHUNK }), packed, identities);
    const fitting = through(plain, new Meter(() => {}, await roomHere(dirname(rdb))));
    await pipeline(fitting, createWriteStream(rdb, { flags: "wx", mode: 0o600 }), { signal });
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof VedetteError) throw error;
    throw new VedetteError(`${doing}: reading ${path}: ${explain(error)}`, { cause: error });
  }
}

/** Has a server read somebody's append-only directory, and write what it holds as an RDB. */
async function fromAppendOnly(
  { ctx, doing, signal, dir }: SourceRequest,
  path: string,
  rdb: string,
): Promise<void> {
  const manifest = (await readdir(path)).find((each) => each.endsWith(".manifest"));
  if (manifest === undefined)
    throw new VedetteError(`${doing}: ${path} holds no manifest of an append-only file`, {
      next: "name a dump.rdb, or the appendonlydir of a Redis 7",
    });
  const name = basename(path);
  // The server may mend its end, or write a new base. Through a link it would do so elsewhere, in any file of ours.
  const isNoLink = async (file: string) => !(await lstat(file)).isSymbolicLink();
  if (path !== join(dir, name))
    await cp(await realpath(path), join(dir, name), { recursive: true, filter: isNoLink });
  const { nodes } = ctx.topology.redis;
  const use = {
    rdb,
    databases: MANY_DATABASES,
    doing: `${doing}: reading ${path}`,
    signal,
    appendOnly: { dir: name, file: manifest.replace(/\.manifest$/, ""), commands: SENT },
    settings: [...sharedLoadSettings(nodes), ...writtenNames(nodes[0].directives, SENT)],
  };
  await withScratch(ctx, use, (redis) => redis.callWithin(SAVE_MS, "SAVE"));
}
