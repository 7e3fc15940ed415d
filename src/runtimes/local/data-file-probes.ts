import { existsSync, readdirSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { getErrorCode } from "../../base/errors.ts";
import { readBytesAt, withOpenFile } from "../../base/file-reads.ts";
import { FILE_HEAD_BYTES } from "../shared/node-data/data-format.ts";

/** Returns a file's size in bytes or a directory's number of entries, or 0 if the path does not exist. */
export function getPathSize(path: string): number {
  try {
    const stat = statSync(path, { throwIfNoEntry: false });
    return stat?.isDirectory() ? readdirSync(path).length : (stat?.size ?? 0);
  } catch (error) {
    if (getErrorCode(error) === "ENOTDIR") return 0; // a parent in the path is a file
    throw error;
  }
}

/** Returns the first bytes of a file as one character per byte, or "" if the file does not exist. */
export function readFileHead(path: string): string {
  try {
    return withOpenFile(path, (fd) => readBytesAt(fd, 0, FILE_HEAD_BYTES)).toString("latin1");
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(getErrorCode(error) ?? "")) return "";
    throw error;
  }
}

const CHUNK_BYTES = 4 * 1024 * 1024;

/**
 * Returns true if an AOF in the directory contains the command. A server that does not know the command
 * cannot load that AOF.
 */
export function aofContainsCommand(dir: string, command: string): boolean {
  if (!existsSync(dir)) return false;
  const files = readdirSync(dir).filter((name) => name.endsWith(".aof"));
  const needle = `\r\n${command.toLowerCase()}\r\n`;
  return files.some((name) => withOpenFile(join(dir, name), (fd) => fileContains(fd, needle)));
}

function fileContains(fd: number, needle: string): boolean {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  let overlap = "";
  for (;;) {
    const bytes = readSync(fd, chunk);
    if (bytes === 0) return false;
    const text = overlap + chunk.toString("latin1", 0, bytes).toLowerCase();
    if (text.includes(needle)) return true;
    overlap = text.slice(-needle.length); // a match may span two chunks
  }
}
