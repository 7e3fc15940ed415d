import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import writeFileAtomic from "write-file-atomic";
import { getErrorCode, VedetteError } from "../errors.ts";
import type { RenderedFile } from "../render/companion-files.ts";

/** Files that people read, share and commit: unlike the state directory's they hold no secrets. */
const PUBLIC_FILE_MODE = 0o644;

export interface WrittenFile {
  /** Relative to the directory. */
  path: string;
  status: "new" | "changed" | "unchanged";
}

/** Compares files with what stands in `directory`; reads only. */
export function compareFiles(directory: string, files: readonly RenderedFile[]): WrittenFile[] {
  return files.map(({ path, content }) => {
    const existing = readTextIfExists(join(directory, path));
    return { path, status: existing === null ? "new" : existing === content ? "unchanged" : "changed" };
  });
}

/** Writes those that differ, each whole or not at all. Other files of the directory are left alone. */
export function writeFiles(directory: string, files: readonly RenderedFile[]): WrittenFile[] {
  const compared = compareFiles(directory, files);
  for (const [index, { path, content }] of files.entries()) {
    if (compared[index]?.status !== "unchanged") writePublicFileAtomic(join(directory, path), content);
  }
  return compared;
}

/** Readers see the old content or the new one; makes the directories above. */
export function writePublicFileAtomic(file: string, content: string): void {
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileAtomic.sync(file, content, { mode: PUBLIC_FILE_MODE });
  } catch (cause) {
    throw new VedetteError(`writing ${file}`, { cause });
  }
}

/** False, and nothing written, if something of that name is there. */
export function createFileIfAbsent(file: string, content: string): boolean {
  try {
    writeFileSync(file, content, { mode: PUBLIC_FILE_MODE, flag: "wx" });
    return true;
  } catch (cause) {
    if (getErrorCode(cause) === "EEXIST") return false;
    throw new VedetteError(`writing ${file}`, { cause });
  }
}

/** Null when there is no such file. */
export function readTextIfExists(file: string): string | null {
  try {
    return readFileSync(file, "utf8");
  } catch (cause) {
    if (getErrorCode(cause) === "ENOENT") return null;
    throw new VedetteError(`reading ${file}`, { cause });
  }
}
