import { appendFileSync, constants, existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { tryOrNull } from "../base/errors.ts";
import { tryReadDir, tryReadText, withOpenFile } from "../base/file-reads.ts";
import { listParentDirs } from "../base/paths.ts";
import { isWithin } from "../config/rules/data-rules.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import type { Topology } from "../config/topology.ts";

// A project directory is often a Git repository, where `git add -A` must select no data and no secret.

export const GIT_IGNORE_FILE = ".gitignore";

const { O_APPEND, O_CREAT, O_NOFOLLOW, O_WRONLY } = constants;

/**
 * Adds the missing patterns to the `.gitignore` of a directory. The default suits a directory that has only Vedette's
 * files. Never throws, because a full disk must not stop a cluster for this.
 */
export function ignoreInGit(dir: string, patterns: readonly string[] = ["*"]): void {
  const file = join(dir, GIT_IGNORE_FILE);
  const text = tryReadText(file);
  const lines = (text ?? "").split(/\r?\n/);
  // A new file ignores itself, so that Git shows no change.
  const needed = text === null && !patterns.includes("*") ? [`/${GIT_IGNORE_FILE}`, ...patterns] : patterns;
  const missing = needed.filter((pattern) => !lines.includes(pattern));
  if (missing.length === 0) return;
  const addition = `${lines.at(-1) === "" ? "" : "\n"}${missing.join("\n")}\n`;
  const flags = O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW;
  tryOrNull(() => withOpenFile(file, (fd) => appendFileSync(fd, addition), flags));
}

/** Makes Git ignore the files of a backup store. The directory may have other files of the user. */
export function ignoreBackupsInGit(dir: string): void {
  ignoreInGit(dir, [
    "/dump-*",
    "/chain-*",
    "/cluster-*.heartbeat",
    "/credentials-*.json",
    "/cleaned-*.json",
    "/takeover-*.json",
    "/writer-*.stamp",
    "/.tmp-*",
  ]);
}

/**
 * Makes Git ignore the backups and data of a cluster on this host that were written earlier, or moved here. Skips a
 * directory without them, which may be the mount point of a missing disk.
 */
export function ignoreStoredFilesInGit({ runtime, backup, redis, stateDir }: Topology): void {
  const { spansHosts, usesImages } = RUNTIME_TRAITS[runtime];
  if (spansHosts) return;
  if (backup.s3 === null && tryReadDir(backup.dir).some((name) => /^(?:dump|chain)-\d/.test(name)))
    ignoreBackupsInGit(backup.dir);
  for (const { dataDir } of usesImages ? [] : redis.nodes)
    if (!isWithin(dataDir, stateDir) && existsSync(join(dataDir, "vedette-data-id"))) ignoreInGit(dataDir);
}

/** Makes Git ignore one file in a directory of the user, if that directory is in a repository. */
export function ignoreFileInGit(path: string): void {
  if (!listParentDirs(resolve(path)).some((dir) => existsSync(join(dir, ".git")))) return;
  ignoreInGit(dirname(path), [`/${basename(path).replaceAll(/[^\w.-]/gu, "\\$&")}`]);
}
