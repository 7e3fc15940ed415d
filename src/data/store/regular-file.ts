import { constants, lstatSync, type Stats } from "node:fs";
import { lstat, open, type FileHandle } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { getErrorCode, fallbackOnErrorCode } from "../../base/errors.ts";
import { NotCreatedByVedetteError, readBoundedText } from "../../base/bounded-text.ts";

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;

/** The error codes that `open` returns for a symlink with O_NOFOLLOW and for a socket. */
const NOT_REGULAR_FILE_CODES = new Set(["ELOOP", "EMLINK", "ENXIO"]);

const STAT_BATCH_SIZE = 128;
/** A list from this length is read synchronously, until `slowBatches` in a row have each taken `slowMs`. */
const SYNC_STAT = { minFiles: 1_000, slowMs: 10, slowBatches: 3 };

/**
 * Opens a regular file in a directory that other users can write to. Rejects a symlink, which could point to
 * any of this user's files, and a FIFO, which would block forever.
 */
export async function openRegularFile(path: string): Promise<FileHandle> {
  const file = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch((error: unknown) => {
    throw NOT_REGULAR_FILE_CODES.has(getErrorCode(error) ?? "") ? createNotRegularFileError() : error;
  });
  if ((await file.stat()).isFile()) return file;
  await file.close();
  throw createNotRegularFileError();
}

/** Returns a file's stats, or null if it does not exist or is not a regular file. */
export async function statRegularFile(path: string): Promise<Stats | null> {
  const stats = await lstat(path).catch(fallbackOnErrorCode("ENOENT", null));
  return stats?.isFile() === true ? stats : null;
}

/**
 * Calls `visit` with the stats of each regular file among `names`, which are in `dir`.
 *
 * For cached metadata, a synchronous call takes a fifth of the CPU time, which matters for the 100,000 files of an archive. A
 * slow disk or network file system gets concurrent requests instead, which do not block the event loop.
 */
export async function statRegularFiles(
  dir: string,
  names: readonly string[],
  visit: (name: string, stats: Stats) => void,
): Promise<void> {
  let slowBatches = 0;
  for (let start = 0; start < names.length; start += STAT_BATCH_SIZE) {
    const batch = names.slice(start, start + STAT_BATCH_SIZE);
    const isSync = names.length >= SYNC_STAT.minFiles && slowBatches < SYNC_STAT.slowBatches;
    const startedAt = performance.now();
    const results = isSync
      ? batch.map((name) => lstatSync(`${dir}/${name}`, { throwIfNoEntry: false }))
      : await Promise.all(batch.map((name) => statRegularFile(`${dir}/${name}`)));
    if (isSync) slowBatches = performance.now() - startedAt < SYNC_STAT.slowMs ? 0 : slowBatches + 1;
    for (const [index, name] of batch.entries()) {
      const stats = results[index];
      if (stats?.isFile() === true) visit(name, stats);
    }
    if (isSync) await setImmediate();
  }
}

/** Reads a small regular file as text. Throws if it exceeds the size limit. */
export async function readRegularFile(path: string, maxBytes: number): Promise<string> {
  const file = await openRegularFile(path);
  return readBoundedText(file.createReadStream({ end: maxBytes }), maxBytes);
}

function createNotRegularFileError(): NotCreatedByVedetteError {
  return new NotCreatedByVedetteError("the path is not a regular file (it may be a symlink or a named pipe)");
}
