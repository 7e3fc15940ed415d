import { constants, type Stats } from "node:fs";
import { lstat, open, type FileHandle } from "node:fs/promises";
import { getErrorCode, fallbackOnErrorCode } from "../../../errors.ts";
import { ForeignContentError, readBoundedText } from "../../../runtimes/text-within.ts";

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;

/** The system's error codes for a link that we do not follow, and for a socket. */
const NOT_REGULAR_FILE_CODES = new Set(["ELOOP", "EMLINK", "ENXIO"]);

/**
 * Opens a file of a directory in which others may write: no link, which may lead to any file of ours, and no pipe, at which one
 * waits for good.
 */
export async function openRegularFile(path: string): Promise<FileHandle> {
  const file = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch((error: unknown) => {
    throw NOT_REGULAR_FILE_CODES.has(getErrorCode(error) ?? "") ? createNotRegularFileError() : error;
  });
  if ((await file.stat()).isFile()) return file;
  await file.close();
  throw createNotRegularFileError();
}

/** Null for what is no plain file, or is gone. */
export async function statRegularFile(path: string): Promise<Stats | null> {
  const stats = await lstat(path).catch(fallbackOnErrorCode("ENOENT", null));
  return stats?.isFile() === true ? stats : null;
}

/** A small file, whole. */
export async function readRegularFile(path: string, maxBytes: number): Promise<string> {
  const file = await openRegularFile(path);
  return readBoundedText(file.createReadStream({ end: maxBytes }), maxBytes);
}

function createNotRegularFileError(): ForeignContentError {
  return new ForeignContentError("it is no plain file: somebody has put a link there, or a pipe");
}
