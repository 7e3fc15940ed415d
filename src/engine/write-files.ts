import { randomUUID } from "node:crypto";
import {
  fchmodSync,
  fchownSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { writeFileAtomically } from "../base/atomic-write.ts";
import { getErrorCode, VedetteError } from "../base/errors.ts";
import { withOpenFile } from "../base/file-reads.ts";
import type { RenderedFile } from "../render/monitoring/monitoring-files.ts";

/**
 * The mode of files that users read, share and commit. Unlike files in the state directory, they contain no
 * secrets.
 */
const PUBLIC_FILE_MODE = 0o644;

export interface RenderedFileDiffStatus {
  /** The path relative to the output directory. */
  path: string;
  status: "new" | "changed" | "unchanged";
}

/** Compares rendered files with those in `directory`, without writing anything. */
export function compareRenderedFilesToDisk(
  directory: string,
  files: readonly RenderedFile[],
): RenderedFileDiffStatus[] {
  return files.map(({ path, content }) => {
    const existing = readTextIfExists(join(directory, path));
    return { path, status: existing === null ? "new" : existing === content ? "unchanged" : "changed" };
  });
}

/**
 * Atomically writes each file that is new or changed, and returns the comparison. Other files in the
 * directory are not touched.
 */
export function writeChangedRenderedFiles(
  directory: string,
  files: readonly RenderedFile[],
): RenderedFileDiffStatus[] {
  const compared = compareRenderedFilesToDisk(directory, files);
  for (const [index, { path, content }] of files.entries()) {
    if (compared[index]?.status !== "unchanged") writePublicFileAtomic(join(directory, path), content);
  }
  return compared;
}

/**
 * Atomically writes a world-readable file and creates its parent directories. Readers see either the old or
 * the new content.
 */
export function writePublicFileAtomic(file: string, content: string): void {
  try {
    mkdirSync(dirname(file), { recursive: true });
    if (process.geteuid?.() === 0) replaceDirectoryEntry(file, content);
    else writeFileAtomically(file, content, { mode: PUBLIC_FILE_MODE });
  } catch (cause) {
    throw new VedetteError(`writing ${file}`, { cause });
  }
}

/** Replaces a file and keeps its owner. Replaces a symbolic link too, which the directory's owner may have planted. */
function replaceDirectoryEntry(file: string, content: string): void {
  const previous = lstatSync(file, { throwIfNoEntry: false });
  const temporary = `${file}.${randomUUID()}`;
  const write = (fd: number) => {
    fchmodSync(fd, PUBLIC_FILE_MODE);
    writeFileSync(fd, content);
    if (previous?.isFile() === true) fchownSync(fd, previous.uid, previous.gid);
    fsyncSync(fd);
  };
  try {
    withOpenFile(temporary, write, "wx");
    renameSync(temporary, file);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Creates a file and returns true. Returns false and writes nothing if the path already exists. */
export function createFileIfAbsent(file: string, content: string): boolean {
  try {
    writeFileSync(file, content, { mode: PUBLIC_FILE_MODE, flag: "wx" });
    return true;
  } catch (cause) {
    if (getErrorCode(cause) === "EEXIST") return false;
    throw new VedetteError(`writing ${file}`, { cause });
  }
}

/** Returns the content of a text file, or null if it does not exist. */
export function readTextIfExists(file: string): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch (cause) {
    if (getErrorCode(cause) === "ENOENT") return null;
    throw new VedetteError(`reading ${file}`, { cause });
  }
}
