import { renameSync, rmSync, statSync } from "node:fs";

/** Lists a log and its rotated files (`.1` is the newest), oldest first. Omits files that do not exist. */
export function listLogFiles(path: string, maxRotated = 100): string[] {
  const rotated: string[] = [];
  for (let n = 1; n <= maxRotated && exists(`${path}.${n}`); n++) rotated.unshift(`${path}.${n}`);
  return exists(path) ? [...rotated, path] : rotated;
}

/**
 * Rotates a log that is larger than `maxBytes`, keeping `keep` old files. Returns true if it was rotated.
 *
 * Redis reopens its log file for every line (`serverLogRaw`), so renaming needs no signal and loses no lines.
 */
export function rotateLog(path: string, maxBytes: number, keep: number): boolean {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size <= maxBytes) return false;
  rmSync(`${path}.${keep}`, { force: true });
  for (let n = keep - 1; n >= 1; n--)
    if (exists(`${path}.${n}`)) renameSync(`${path}.${n}`, `${path}.${n + 1}`);
  if (keep > 0) renameSync(path, `${path}.1`);
  else rmSync(path, { force: true });
  return true;
}

function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}
