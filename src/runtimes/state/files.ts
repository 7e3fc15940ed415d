import { existsSync, linkSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname } from "node:path";
import writeFileAtomic from "write-file-atomic";
import { getErrorCode, VedetteError } from "../../errors.ts";
import { tryParseJson } from "../file-reads.ts";

/** Nobody but the owner reads what Vedette keeps: configurations may hold passwords. */
const PRIVATE_FILE_MODE = 0o600;
const SHARED_FILE_MODE = 0o644;
const PRIVATE_DIR_MODE = 0o700;

/** Advice for a file system that refuses. */
const REMEDIES: Record<string, string> = {
  EACCES: "work as the user who owns it, or choose another place with `stateDir` in vedette.yaml",
  EPERM: "work as the user who owns it, or choose another place with `stateDir` in vedette.yaml",
  EROFS: "choose a place that can be written to with `stateDir` in vedette.yaml",
  EEXIST: "a file is where a directory must be: move it away",
  ENOTDIR: "a file is where a directory must be: move it away",
  ENOSPC: "the disk is full: make room",
  EDQUOT: "the quota is used up: make room",
};

export function createPrivateDir(path: string): void {
  withFileErrorAdvice(`making the directory ${path}`, () =>
    mkdirSync(path, { recursive: true, mode: PRIVATE_DIR_MODE }),
  );
}

/** Has a refusal of the file system say what was being done, and what helps; other errors are left as they are. */
export function withFileErrorAdvice<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const next = REMEDIES[getErrorCode(cause) ?? ""];
    throw next === undefined ? cause : new VedetteError(action, { cause, next });
  }
}

/**
 * Deletes a directory with all that is in it. Who was killed may have left children that write there for another moment
 * (an append-only file that is made anew): then it is not empty yet, and is tried again.
 */
export async function removeTree(path: string): Promise<void> {
  await rm(path, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
}

/** Readers see the old content or the new one, also after a power cut (written aside, synced, renamed). */
export function replaceFile(path: string, content: string, fsync = true): void {
  createPrivateDir(dirname(path));
  withFileErrorAdvice(`writing ${path}`, () =>
    writeFileAtomic.sync(path, content, { mode: PRIVATE_FILE_MODE, fsync }),
  );
}

/** As `replaceFile`, unless the file says so already. */
export function replaceFileIfChanged(path: string, content: string): void {
  if (readText(path) !== content) replaceFile(path, content);
}

/**
 * As `replaceFile`, but not synced: for hints that are written every second and may be a little old after a power cut.
 * Its directory must be there: one that was deleted a moment ago (`clean`) must not come back.
 */
export function replaceAdvisoryJson(path: string, value: unknown): void {
  const options = { mode: PRIVATE_FILE_MODE, fsync: false };
  withFileErrorAdvice(`writing ${path}`, () =>
    writeFileAtomic.sync(path, `${JSON.stringify(value)}\n`, options),
  );
}

export function replaceJson(path: string, value: unknown, fsync = true): void {
  replaceFile(path, `${JSON.stringify(value, null, 2)}\n`, fsync);
}

/** The file's text, or null if there is none. */
export function readText(path: string): string | null {
  // The steward asks several times a second for files that are mostly absent; an exception costs more than a look.
  if (!existsSync(path)) return null;
  try {
    return withFileErrorAdvice(`reading ${path}`, () => readFileSync(path, "utf8"));
  } catch (error) {
    if (getErrorCode(error) === "ENOENT" || getErrorCode(error) === "ENOTDIR") return null;
    throw error;
  }
}

/** Returns the file's text, or null if the file is missing or empty. A power cut can leave a file empty. */
export function readNonEmptyText(path: string): string | null {
  return readText(path) || null;
}

/** The file's JSON, or null if there is none or it is damaged: such files hold hints, never the only truth. */
export function readJson(path: string): unknown {
  return tryParseJson(readText(path));
}

/** Makes `path` with `content` unless it exists already; false if it does. Of two callers one wins. */
export function createFileExclusively(path: string, content: string): boolean {
  const tempPath = `${path}.${process.pid}.${Math.random().toString(36).slice(2)}`;
  try {
    withFileErrorAdvice(`writing ${path}`, () =>
      writeFileSync(tempPath, content, { mode: PRIVATE_FILE_MODE }),
    );
    linkSync(tempPath, path);
    return true;
  } catch (error) {
    if (getErrorCode(error) === "EEXIST") return false;
    throw error;
  } finally {
    rmSync(tempPath, { force: true });
  }
}

/** As `replaceFile`, for what a container reads as another user; the directories above keep everybody else out. */
export function replaceSharedFile(path: string, content: string): void {
  createPrivateDir(dirname(path));
  withFileErrorAdvice(`writing ${path}`, () =>
    writeFileAtomic.sync(path, content, { mode: SHARED_FILE_MODE }),
  );
}
