import { existsSync, linkSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname } from "node:path";
import { writeFileAtomically } from "../base/atomic-write.ts";
import { getErrorCode, VedetteError } from "../base/errors.ts";
import { advise, CONFIG_FILE, setting, type Advice } from "../base/remedy.ts";
import { tryParseJson } from "../base/file-reads.ts";

/** State files are readable only by their owner, because configurations may contain passwords. */
const PRIVATE_FILE_MODE = 0o600;
const SHARED_FILE_MODE = 0o644;
const PRIVATE_DIR_MODE = 0o700;

/** Remediation advice by file system error code. */
const REMEDIES: Record<string, Advice> = {
  EACCES: advise`run the command as the user who owns the path, or set ${setting("stateDir")} in ${CONFIG_FILE} to another directory`,
  EPERM: advise`run the command as the user who owns the path, or set ${setting("stateDir")} in ${CONFIG_FILE} to another directory`,
  EROFS: advise`set ${setting("stateDir")} in ${CONFIG_FILE} to a writable directory`,
  EEXIST: "a file exists where a directory is required: move or delete the file",
  ENOTDIR: "a file exists where a directory is required: move or delete the file",
  ENOSPC: "the disk is full: free up disk space",
  EDQUOT: "the disk quota is exceeded: free up disk space",
};

/** Creates a directory and its parents, accessible only to the owner. */
export function createPrivateDir(path: string): void {
  withFileErrorAdvice(`creating the directory ${path}`, () =>
    mkdirSync(path, { recursive: true, mode: PRIVATE_DIR_MODE }),
  );
}

/**
 * Runs `work` and wraps known file system errors with the failed action and remediation advice. Rethrows
 * other errors unchanged.
 */
export function withFileErrorAdvice<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const next = REMEDIES[getErrorCode(cause) ?? ""];
    throw next === undefined ? cause : new VedetteError(action, { cause, next });
  }
}

/**
 * Deletes a directory recursively. Retries, because children of a killed process (such as an AOF rewrite) may
 * briefly keep writing to it.
 */
export async function removeTree(path: string): Promise<void> {
  await rm(path, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
}

/**
 * Replaces a file atomically (write to a temporary file, fsync, rename). Readers see the old or the new
 * content, even after a power failure.
 */
export function replaceFile(path: string, content: string, fsync = true): void {
  createPrivateDir(dirname(path));
  withFileErrorAdvice(`writing ${path}`, () =>
    writeFileAtomically(path, content, { mode: PRIVATE_FILE_MODE, fsync }),
  );
}

/** Replaces a file atomically, unless it already has this content. */
export function replaceFileIfChanged(path: string, content: string): void {
  if (readText(path) !== content) replaceFile(path, content);
}

/**
 * Replaces a JSON file atomically without fsync. Use it for advisory data that is written every second and
 * may be stale after a power failure.
 *
 * Does not create the directory, so that a directory just deleted by `clean` does not reappear.
 */
export function replaceJsonWithoutFsync(path: string, value: unknown): void {
  const options = { mode: PRIVATE_FILE_MODE, fsync: false };
  withFileErrorAdvice(`writing ${path}`, () =>
    writeFileAtomically(path, `${JSON.stringify(value)}\n`, options),
  );
}

/** Atomically replaces a file with `value` as formatted JSON. */
export function replaceJson(path: string, value: unknown, fsync = true): void {
  replaceFile(path, `${JSON.stringify(value, null, 2)}\n`, fsync);
}

/** Returns a file's text, or null if the file does not exist. */
export function readText(path: string): string | null {
  // The supervisor polls mostly absent files several times per second, and this check is cheaper than an
  // exception.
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

/**
 * Returns a file's parsed JSON, or null if it is missing or corrupt. Use it only for advisory files that are
 * not the sole source of truth.
 */
export function readJson(path: string): unknown {
  return tryParseJson(readText(path));
}

/**
 * Atomically creates `path` with `content`. Returns false if it already exists, so only one of two concurrent
 * callers succeeds.
 */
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

/**
 * Atomically replaces a world-readable file, for a container that runs as another user. The private parent
 * directories keep other host users out.
 */
export function replaceWorldReadableFile(path: string, content: string): void {
  createPrivateDir(dirname(path));
  withFileErrorAdvice(`writing ${path}`, () =>
    writeFileAtomically(path, content, { mode: SHARED_FILE_MODE }),
  );
}
