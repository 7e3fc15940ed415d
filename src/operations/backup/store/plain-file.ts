import { constants, type Stats } from "node:fs";
import { lstat, open, type FileHandle } from "node:fs/promises";
import { errorCode, unless } from "../../../errors.ts";
import { NotOurs, textWithin } from "../../../runtimes/text-within.ts";

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;

/** The system's error codes for a link that we do not follow, and for a socket. */
const NOT_PLAIN = new Set(["ELOOP", "EMLINK", "ENXIO"]);

/**
 * Opens a file of a directory in which others may write: no link, which may lead to any file of ours, and no pipe, at which one
 * waits for good.
 */
export async function openPlain(path: string): Promise<FileHandle> {
  const file = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch((error: unknown) => {
    throw NOT_PLAIN.has(errorCode(error) ?? "") ? notPlain() : error;
  });
  if ((await file.stat()).isFile()) return file;
  await file.close();
  throw notPlain();
}

/** Null for what is no plain file, or is gone. */
export async function seePlain(path: string): Promise<Stats | null> {
  const found = await lstat(path).catch(unless("ENOENT", null));
  return found?.isFile() === true ? found : null;
}

/** A small file, whole. */
export async function readPlain(path: string, mostBytes: number): Promise<string> {
  const file = await openPlain(path);
  return textWithin(file.createReadStream({ end: mostBytes }), mostBytes);
}

function notPlain(): NotOurs {
  return new NotOurs("it is no plain file: somebody has put a link there, or a pipe");
}
