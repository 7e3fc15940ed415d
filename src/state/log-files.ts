import { renameSync, rmSync, statSync, truncateSync } from "node:fs";
import { copyFile, statfs } from "node:fs/promises";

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
 */
export async function rotateOpenLog(path: string, maxBytes: number, keep: number): Promise<void> {
  const size = getSize(path);
  if (size <= maxBytes) return;
  const { bavail, bsize } = await statfs(path);
  // Copy under a temporary name, so that a reader never sees a partial file.
  const copy = `${path}.tmp`;
  try {
    if (keep === 0 || size > (bavail * bsize) / 2) return;
    await copyFile(path, copy);
    addRotatedFile(path, copy, keep);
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
