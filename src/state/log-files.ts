import { copyFileSync, renameSync, rmSync, statSync, truncateSync } from "node:fs";

/** Lists a log and its rotated files (`.1` is the newest), oldest first. Omits files that do not exist. */
export function listLogFiles(path: string, maxRotated = 100): string[] {
  const rotated: string[] = [];
  for (let n = 1; n <= maxRotated && exists(`${path}.${n}`); n++) rotated.unshift(`${path}.${n}`);
  return exists(path) ? [...rotated, path] : rotated;
}

/**
 * Rotates a log that is larger than `maxBytes`, keeping `keep` old files. Returns true if it was rotated.
 *
 * @param method `rename` loses no lines, but the writer must reopen the log, as Redis does for every line
 *   (`serverLogRaw`). `copy-truncate` is for a writer that keeps the log open in append mode, and loses the
 *   lines written between the copy and the truncation.
 */
export function rotateLog(
  path: string,
  maxBytes: number,
  keep: number,
  method: "rename" | "copy-truncate" = "rename",
): boolean {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (size <= maxBytes) return false;
  rmSync(`${path}.${keep}`, { force: true });
  // Copy under a temporary name, so that a reader never sees a partial file.
  const source = method === "rename" ? path : `${path}.tmp`;
  if (method === "copy-truncate" && keep > 0) copyFileSync(path, source);
  for (let n = keep - 1; n >= 1; n--)
    if (exists(`${path}.${n}`)) renameSync(`${path}.${n}`, `${path}.${n + 1}`);
  if (keep > 0) renameSync(source, `${path}.1`);
  else rmSync(source, { force: true });
  if (method === "copy-truncate") truncateSync(path);
  return true;
}

function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}
