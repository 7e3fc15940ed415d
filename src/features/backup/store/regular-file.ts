import { constants, type Stats } from "node:fs";
import { lstat, open, type FileHandle } from "node:fs/promises";
import { getErrorCode, fallbackOnErrorCode } from "../../../base/errors.ts";
import { NotCreatedByVedetteError, readBoundedText } from "../../../base/bounded-text.ts";

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;

/** The error codes that `open` returns for a symlink with O_NOFOLLOW and for a socket. */
const NOT_REGULAR_FILE_CODES = new Set(["ELOOP", "EMLINK", "ENXIO"]);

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

/** Reads a small regular file as text. Throws if it exceeds the size limit. */
export async function readRegularFile(path: string, maxBytes: number): Promise<string> {
  const file = await openRegularFile(path);
  return readBoundedText(file.createReadStream({ end: maxBytes }), maxBytes);
}

function createNotRegularFileError(): NotCreatedByVedetteError {
  return new NotCreatedByVedetteError("the path is not a regular file (it may be a symlink or a named pipe)");
}
