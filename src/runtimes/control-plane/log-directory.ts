import { execFileSync } from "node:child_process";
import {
  accessSync,
  appendFileSync,
  chmodSync,
  chownSync,
  constants,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describeError, getErrorCode, tryOrNull, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, setting, shell, vedette } from "../../base/remedy.ts";
import { tryReadDir, tryReadLink, tryReadText } from "../../base/file-reads.ts";
import { listParentDirs } from "../../base/paths.ts";
import { getLogFileMode, type LogSettings } from "../../config/settings/log-settings.ts";
import { createPrivateDir, replaceFileIfChanged } from "../../state/state-files.ts";
import { isInsideDir, resolveRealPath } from "../../state/state-marker.ts";
import { getLogDir, LOG_OWNER_FILE, type StatePaths } from "../../state/state-paths.ts";
import type { OwnedResource } from "../runtime.ts";
import { GIT_IGNORE_FILE, ignoreInGit } from "../../state/git-ignore.ts";

// Implements `logs.dir` by making the state directory's `log` a symbolic link to it. Redis cannot change `logfile`
// at runtime, but it opens that path for every line (`serverLogRaw`), so the link redirects a running node. All
// writers and readers keep using `StatePaths.log`.

/**
 * Matches the name of every log that Vedette writes, with its rotated files. No other file is moved or deleted. On plain
 * hosts, a process's name ends with that of its host, so only the distribution's own logs are excluded.
 */
const LOG_FILE_NAME = new RegExp(
  String.raw`^(?:redis-(?!(?:server|sentinel)\.)[a-z\d-]+|` +
    String.raw`supervisor|agent|archive|backup|prune|drill|lost-writes|certs-renew|switchover|pause)\.log(?:\.\d+|\.tmp)?$`,
);

const SETGID = 0o2000;
const STICKY = 0o1000;
/** Ubuntu lets the group `syslog` write to this directory. Its only member is the system's log daemon. */
const SYSTEM_LOG_DIR = "/var/log";

/**
 * Checks `logs.dir` and `logs.group` against this host. Changes nothing.
 * @throws {UsageError} if Vedette cannot use them, or if another user could tamper with the logs
 */
export function assertLogDirUsable({ dir, group }: LogSettings, paths: StatePaths): void {
  if (dir === null) return;
  const readerGid = group === null ? null : requireGroupId(group);
  const problem = findParentProblem(dir, readerGid) ?? findDirProblem(dir, paths);
  if (problem !== null)
    throw new UsageError(`using ${dir} as logs.dir: ${problem}`, {
      next: advise`set ${setting("logs.dir")} to a new or empty directory that only the cluster's user (uid ${String(process.geteuid?.())}) can change or replace; ${shell`sudo install -d -o USER /var/log/vedette/NAME`} creates one`,
    });
  // The link replaces the log directory in the state directory, and only logs are moved out of it.
  const names = tryReadLink(paths.logs) === null ? tryReadDir(paths.logs) : [];
  const otherFile = names.find((name) => !LOG_FILE_NAME.test(name));
  if (otherFile !== undefined)
    throw new UsageError(
      `moving the logs to ${dir}: ${paths.logs} contains ${otherFile}, which is not one of Vedette's logs`,
      { next: "move or delete that file" },
    );
}

/**
 * Checks that no other user can replace `dir`. Redis would follow a symbolic link and append to its target.
 * @param readerGid the ID of `logs.group`, whose members may only read the logs
 */
function findParentProblem(dir: string, readerGid: number | null): string | null {
  const parents = [...listParentDirs(dir), ...listParentDirs(resolveRealPath(dir))];
  for (const parent of parents.filter((each) => existsSync(each))) {
    const stats = statSync(parent);
    const foreignUid = [stats.uid, lstatSync(parent).uid].find(
      (uid) => uid !== 0 && uid !== process.geteuid?.(),
    );
    if (!stats.isDirectory()) return `${parent} is not a directory`;
    if (foreignUid !== undefined) return `${parent} belongs to another user (uid ${foreignUid})`;
    // The sticky bit does not stop another user from recreating `dir` after it was deleted.
    if ((stats.mode & STICKY) !== 0 && parent !== dirname(dir)) continue;
    if ((stats.mode & constants.S_IWOTH) !== 0) return `${parent} is world-writable`;
    // With umask 002, the user's own group can write to all of the user's directories.
    const isOwnGroup = stats.gid === process.getegid?.() && stats.gid !== readerGid;
    if ((stats.mode & constants.S_IWGRP) !== 0 && !isOwnGroup && parent !== SYSTEM_LOG_DIR)
      return `${parent} is writable by group ${stats.gid}`;
  }
  return null;
}

function findDirProblem(dir: string, paths: StatePaths): string | null {
  if (isInsideDir(dir, paths.root)) return "it is inside the state directory";
  const stats = tryOrNull(() => lstatSync(dir));
  if (stats === null) return findWriteProblem(listParentDirs(dir).find((each) => existsSync(each)) ?? "/");
  if (stats.isSymbolicLink()) return "it is a symbolic link";
  if (!stats.isDirectory()) return "it is not a directory";
  if (stats.uid !== process.geteuid?.()) return `it belongs to another user (uid ${stats.uid})`;
  if ((stats.mode & (constants.S_IWGRP | constants.S_IWOTH)) !== 0)
    return "other users can write to it (`chmod go-w` prevents that)";
  const plantedFile = findPlantedFile(dir);
  if (plantedFile !== undefined) return `${plantedFile} is not a regular file of the cluster's user`;
  const otherCluster = findOtherCluster(dir, paths);
  if (otherCluster !== null) return `it holds the logs of the cluster in ${otherCluster}`;
  // Vedette changes the directory's permissions, which must not affect a directory such as /var/log.
  const isUnused = () => readdirSync(dir).every((name) => name === "lost+found" || name === GIT_IGNORE_FILE);
  return findWriteProblem(dir) ?? (hasOwnerFile(dir) || isUnused() ? null : "it contains other files");
}

/** Finds a link or file that another user may have left under one of Vedette's names while `dir` was writable. */
function findPlantedFile(dir: string): string | undefined {
  const names = tryReadDir(dir).filter((name) => name === LOG_OWNER_FILE || LOG_FILE_NAME.test(name));
  return names.find((name) => {
    const stats = tryOrNull(() => lstatSync(join(dir, name))); // null if rotation has just renamed it
    return stats !== null && (!stats.isFile() || stats.uid !== process.geteuid?.());
  });
}

function findWriteProblem(dir: string): string | null {
  try {
    accessSync(dir, constants.R_OK | constants.W_OK | constants.X_OK);
    return null;
  } catch (error) {
    return `cannot write to ${dir} (${getErrorCode(error) ?? describeError(error)})`;
  }
}

const hasOwnerFile = (dir: string) => existsSync(join(dir, LOG_OWNER_FILE));

/** Returns the state directory of another cluster that still links to `dir`, or null. */
function findOtherCluster(dir: string, paths: StatePaths): string | null {
  const root = tryReadText(join(dir, LOG_OWNER_FILE))?.trimEnd() ?? null;
  if (root === null || resolveRealPath(root) === resolveRealPath(paths.root)) return null;
  return resolveRealPath(getLogDir(root)) === resolveRealPath(dir) ? root : null;
}

/**
 * Returns the ID of a group that this user may assign to files.
 * @throws {UsageError} if the group does not exist, or if the user is neither root nor a member
 */
function requireGroupId(group: string | number): number {
  const gid = typeof group === "number" ? group : lookUpGroupId(group);
  if (gid === null)
    throw new UsageError(`using ${group} as logs.group: this host has no such group`, {
      next: advise`correct the name, or run ${shell`sudo groupadd ${group}`}`,
    });
  if (process.geteuid?.() === 0 || process.getgroups?.().includes(gid) === true) return gid;
  throw new UsageError(
    `using ${group} as logs.group: the cluster's user (uid ${process.geteuid?.()}) is not a member of this group`,
    { next: advise`run ${shell`sudo usermod -aG ${group} USER`}, and log in again` },
  );
}

/** Looks up a group with `getent`, which also knows LDAP groups. macOS lacks it. */
function lookUpGroupId(name: string): number | null {
  const entries =
    tryOrNull(() => execFileSync("getent", ["group", name], { encoding: "utf8", stdio: "pipe" })) ??
    tryReadText("/etc/group") ??
    "";
  const fields = entries.split("\n").map((line) => line.split(":"));
  const gid = fields.find(([each]) => each === name)?.[2];
  return gid === undefined ? null : Number(gid);
}

/**
 * Makes `logs.dir` and `logs.group` effective, also on a running cluster. Moves the existing logs
 * along, because the failover history is reconstructed from them.
 *
 * @throws {UsageError} before any change, for the reasons of `assertLogDirUsable`
 */
export function applyLogDirSettings(settings: LogSettings, paths: StatePaths): void {
  const { dir } = settings;
  assertLogDirUsable(settings, paths);
  try {
    if (dir !== null) claimDir(dir, settings, paths);
    const wasInterrupted = dir === null && existsSync(getStagingDir(paths));
    if (tryReadLink(paths.logs) !== dir || wasInterrupted) switchLogDir(dir, paths);
    if (dir !== null) setPermissions(dir, settings);
  } catch (cause) {
    if (cause instanceof UsageError) throw cause;
    throw new VedetteError(`setting up the log directory ${dir ?? paths.logs}`, {
      cause,
      next: advise`check the permissions and the free space of that directory, then run ${vedette`up`} again`,
    });
  }
}

function claimDir(dir: string, settings: LogSettings, paths: StatePaths): void {
  if (!existsSync(dir)) {
    const created = listParentDirs(dir).filter((parent) => !existsSync(parent));
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    assertLogDirUsable(settings, paths); // in a directory such as /tmp, another user may have been faster
    for (const parent of created) chmodSync(parent, 0o755); // the group must be able to reach the directory
  }
  replaceFileIfChanged(join(dir, LOG_OWNER_FILE), `${resolveRealPath(paths.root)}\n`);
  ignoreInGit(dir);
}

/** Returns the directory that collects the logs on their way back into the state directory. */
const getStagingDir = (paths: StatePaths) => `${paths.logs}.new`;

/** Moves the logs to `dir`, or back into the state directory if it is null. */
function switchLogDir(dir: string | null, paths: StatePaths): void {
  const [staging, retired] = [getStagingDir(paths), `${paths.logs}.old`];
  const isLink = tryReadLink(paths.logs) !== null;
  // In a copied state directory, the link still points to the original cluster's logs.
  const previous = isLink ? getOwnLinkedDir(paths) : paths.logs;
  createPrivateDir(dir === null ? staging : paths.root);
  if (previous !== null) moveLogs(previous, dir ?? staging);
  rmSync(retired, { recursive: true, force: true });
  if (isLink) rmSync(paths.logs);
  else if (existsSync(paths.logs)) renameSync(paths.logs, retired);
  if (dir === null) renameSync(staging, paths.logs);
  else symlinkSync(dir, paths.logs);
  // Collect the lines that running processes wrote in the meantime.
  if (previous !== null) moveLogs(isLink ? previous : retired, paths.logs);
  rmSync(retired, { recursive: true, force: true });
}

function moveLogs(from: string, to: string): void {
  if (resolveRealPath(from) === resolveRealPath(to)) return;
  for (const name of listLogNames(from)) {
    const [source, target] = [join(from, name), join(to, name)];
    if (!existsSync(target) && tryOrNull(() => renameSync(source, target)) !== null) continue;
    // The target exists, or it is on another file system. The time zone of a Redis log is inferred from its
    // modification time, so keep that.
    const { atime, mtime } = statSync(source);
    appendAllOrNothing(target, readFileSync(source));
    utimesSync(target, atime, mtime);
    rmSync(source);
  }
}

/** Appends to a file. Undoes a partial write to a full disk, whose lines the next attempt would repeat. */
function appendAllOrNothing(file: string, content: Buffer): void {
  const size = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  try {
    appendFileSync(file, content, { mode: 0o600 });
  } catch (error) {
    if (existsSync(file)) truncateSync(file, size);
    throw error;
  }
}

/**
 * Sets the group and mode of the directory and its logs. New files get the group through the setgid bit, and the
 * mode through `shareLogFile`.
 */
function setPermissions(dir: string, settings: LogSettings): void {
  const mode = getLogFileMode(settings);
  const files = listLogNames(dir).map((name) => join(dir, name));
  const gid = settings.group === null ? statSync(dir).gid : requireGroupId(settings.group);
  for (const path of [dir, ...files]) if (statSync(path).gid !== gid) chownSync(path, -1, gid);
  for (const file of files) chmodSync(file, mode);
  chmodSync(dir, SETGID | mode | ((mode & 0o444) >> 2)); // add execute permission wherever there is read permission
}

function listLogNames(dir: string): string[] {
  const entries = existsSync(dir) ? readdirSync(dir, { withFileTypes: true }) : [];
  return entries.filter((entry) => entry.isFile() && LOG_FILE_NAME.test(entry.name)).map(({ name }) => name);
}

/** Returns the directory outside the state directory that holds this cluster's logs, or null. */
function getOwnLinkedDir(paths: StatePaths): string | null {
  const dir = tryReadLink(paths.logs);
  return dir !== null && hasOwnerFile(dir) && findOtherCluster(dir, paths) === null ? dir : null;
}

/** Lists the logs in `logs.dir` as a resource that `vedette clean` deletes, if the cluster has such a directory. */
export function listLogDirResources(paths: StatePaths): OwnedResource[] {
  const dir = getOwnLinkedDir(paths);
  return dir === null ? [] : [{ kind: "logs", name: dir }];
}

/** Deletes Vedette's logs in a directory. Keeps the directory, which the user may have created, and all other files. */
export function deleteLogs(dir: string): void {
  for (const name of listLogNames(dir)) rmSync(join(dir, name), { force: true });
}
