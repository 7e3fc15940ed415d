import {
  chmodSync,
  closeSync,
  lstatSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
} from "node:fs";
import { copyFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { tryOrNull } from "../base/errors.ts";
import { tryReadLink } from "../base/file-reads.ts";
import { createPrivateDir } from "./state-files.ts";
import { readFreeBytes } from "../base/disk-space.ts";

/**
 * Creates the log directory unless it exists. If it links to a `logs.dir` that is gone, or that another user has
 * recreated, a private directory replaces the link until the next `vedette up`. Redis does not start without its log.
 */
export function ensureLogDir(dir: string): void {
  const target = tryReadLink(dir);
  if (target !== null) {
    const stats = tryOrNull(() => lstatSync(resolve(dirname(dir), target)));
    if (stats?.isDirectory() !== true || stats.uid !== process.geteuid?.()) rmSync(dir, { force: true });
  }
  createPrivateDir(dir);
}

/**
 * Opens a log for appending (`a`) or overwriting (`w`), and returns the descriptor. Creates the log and its directory
 * if necessary.
 */
export function openLogFile(path: string, flags: "a" | "w"): number {
  ensureLogDir(dirname(path));
  shareLogFile(path);
  return openSync(path, flags, 0o600);
}

/**
 * Ensures that a log in `logs.dir` exists and has the mode that follows from the directory's mode.
 * Redis would create the file with the umask that protects its configuration. Does nothing for a log in the state
 * directory.
 */
export function shareLogFile(path: string): void {
  if (tryReadLink(dirname(path)) === null) return;
  const mode = statSync(dirname(path)).mode & 0o640;
  closeSync(openSync(path, "a", mode));
  if ((statSync(path).mode & 0o777) !== mode) chmodSync(path, mode);
}

/** Lists a log and its rotated files (`.1` is the newest), oldest first. Omits files that do not exist. */
export function listLogFiles(path: string, maxRotated = 100): string[] {
  const rotated: string[] = [];
  for (let n = 1; n <= maxRotated && exists(`${path}.${n}`); n++) rotated.unshift(`${path}.${n}`);
  return exists(path) ? [...rotated, path] : rotated;
}

/**
 * Rotates a log that is larger than `maxBytes` by renaming it, and keeps `keep` old files. Returns true if it was
 * rotated. The writer must reopen the log, as Redis does for every line (`serverLogRaw`).
 */
export function rotateLog(path: string, maxBytes: number, keep: number): boolean {
  if (getSize(path) <= maxBytes) return false;
  addRotatedFile(path, path, keep);
  return true;
}

/**
 * Rotates a log that its writer keeps open in append mode, by copying and truncating it. Lines written between the
 * two are lost. If the copy would take more than half of the free space, the log is only truncated, because the
 * nodes' data may be on the same disk.
 *
 * @returns `discarded` if the log was truncated for lack of space
 */
export async function rotateOpenLog(
  path: string,
  maxBytes: number,
  keep: number,
  getFreeBytes = readFreeBytes,
): Promise<"unchanged" | "rotated" | "discarded"> {
  const size = getSize(path);
  if (size <= maxBytes) return "unchanged";
  const freeBytes = await getFreeBytes(path);
  // Copy under a temporary name, so that a reader never sees a partial file.
  const copy = `${path}.tmp`;
  try {
    if (keep === 0) return "rotated";
    if (size > freeBytes / 2) return "discarded";
    await copyFile(path, copy);
    addRotatedFile(path, copy, keep);
    return "rotated";
  } finally {
    truncateSync(path);
    rmSync(copy, { force: true });
  }
}

/** Makes `source` the newest rotated file of the log at `path`, and deletes the oldest. */
function addRotatedFile(path: string, source: string, keep: number): void {
  rmSync(`${path}.${keep}`, { force: true });
  for (let n = keep - 1; n >= 1; n--)
    if (exists(`${path}.${n}`)) renameSync(`${path}.${n}`, `${path}.${n + 1}`);
  if (keep > 0) renameSync(source, `${path}.1`);
  else rmSync(source, { force: true });
}

function getSize(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}
