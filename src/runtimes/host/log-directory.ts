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
  utimesSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describeError, getErrorCode, tryOrNull, UsageError, VedetteError } from "../../base/errors.ts";
import { tryReadLink, tryReadText } from "../../base/file-reads.ts";
import { getLogFileMode, type LogSettings } from "../../config/settings/log-settings.ts";
import { createPrivateDir, replaceFileIfChanged } from "../../state/state-files.ts";
import { resolveRealPath } from "../../state/state-marker.ts";
import { getLogDir, type StatePaths } from "../../state/state-paths.ts";
import type { OwnedResource } from "../runtime.ts";

// Implements `logs.dir` by making the state directory's `log` a symbolic link to it. Redis cannot change `logfile`
// at runtime, but it opens that path for every line (`serverLogRaw`), so the link redirects a running node. All
// writers and readers keep using `StatePaths.log`.

/** The file in `logs.dir` that holds the path of the cluster's state directory. */
const OWNER_FILE = ".vedette-owner";

/** Matches the name of every log that Vedette writes, with its rotated files. No other file is moved or deleted. */
const LOG_FILE_NAME = new RegExp(
  String.raw`^(?:redis-(?:exporter-)?(?:master|(?:slave-|sentinel-)?\d+)|redis-(?:proxy|console|prometheus|alertmanager|grafana)|` +
    String.raw`supervisor|archive|backup|prune|drill|lost-writes|certs-renew|pause|watchdog)\.log(?:\.\d+|\.tmp)?$`,
);

const SETGID = 0o2000;
const STICKY = 0o1000;

/**
 * Checks `logs.dir` and `logs.group` against this host. Changes nothing.
 * @throws {UsageError} if Vedette cannot use them, or if another user could tamper with the logs
 */
export function assertLogDirUsable({ dir, group }: LogSettings, paths: StatePaths): void {
  if (dir === null) return;
  if (group !== null) requireGroupId(group);
  const problem = findParentProblem(dir) ?? findDirProblem(dir, paths);
  if (problem === null) return;
  throw new UsageError(`using ${dir} as logs.dir: ${problem}`, {
    next: `set logs.dir to a new or empty directory that belongs to the cluster's user (uid ${process.geteuid?.()}); \`sudo install -d -o USER DIR\` creates one`,
  });
}

/** Checks that no other user can replace `dir`. Redis would follow a symbolic link and append to its target. */
function findParentProblem(dir: string): string | null {
  const parents = [...listParents(dir), ...listParents(resolveRealPath(dir))];
  for (const parent of parents.filter((each) => existsSync(each))) {
    const stats = statSync(parent);
    const foreignUid = [stats.uid, lstatSync(parent).uid].find(
      (uid) => uid !== 0 && uid !== process.geteuid?.(),
    );
    if (!stats.isDirectory()) return `${parent} is not a directory`;
    if (foreignUid !== undefined) return `${parent} belongs to another user (uid ${foreignUid})`;
    if ((stats.mode & constants.S_IWOTH) !== 0 && (stats.mode & STICKY) === 0)
      return `${parent} is world-writable`;
  }
  return null;
}

/** Lists the ancestors of an absolute path, nearest first. */
function listParents(path: string): string[] {
  return path === dirname(path) ? [] : [dirname(path), ...listParents(dirname(path))];
}

function findDirProblem(dir: string, paths: StatePaths): string | null {
  const stats = tryOrNull(() => lstatSync(dir));
  if (stats === null) return findWriteProblem(listParents(dir).find((each) => existsSync(each)) ?? "/");
  if (stats.isSymbolicLink()) return "it is a symbolic link";
  if (!stats.isDirectory()) return "it is not a directory";
  if (stats.uid !== process.geteuid?.()) return `it belongs to another user (uid ${stats.uid})`;
  if ((stats.mode & constants.S_IWOTH) !== 0) return "it is world-writable";
  const otherCluster = findOtherCluster(dir, paths);
  if (otherCluster !== null) return `it holds the logs of the cluster in ${otherCluster}`;
  // Vedette changes the directory's permissions, which must not affect a directory such as /var/log.
  const isUnused = () => readdirSync(dir).every((name) => name === "lost+found");
  return findWriteProblem(dir) ?? (hasOwnerFile(dir) || isUnused() ? null : "it contains other files");
}

function findWriteProblem(dir: string): string | null {
  try {
    accessSync(dir, constants.R_OK | constants.W_OK | constants.X_OK);
    return null;
  } catch (error) {
    return `cannot write to ${dir} (${getErrorCode(error) ?? describeError(error)})`;
  }
}

const hasOwnerFile = (dir: string) => existsSync(join(dir, OWNER_FILE));

/** Returns the state directory of another cluster that still links to `dir`, or null. */
function findOtherCluster(dir: string, paths: StatePaths): string | null {
  const root = tryReadText(join(dir, OWNER_FILE))?.trimEnd() ?? null;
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
      next: `correct the name, or run: sudo groupadd ${group}`,
    });
  if (process.geteuid?.() === 0 || process.getgroups?.().includes(gid) === true) return gid;
  throw new UsageError(
    `using ${group} as logs.group: the cluster's user (uid ${process.geteuid?.()}) is not a member of this group`,
    { next: `run \`sudo usermod -aG ${group} USER\`, and log in again` },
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
 * Makes `logs.dir`, `logs.group` and `logs.mode` effective, also on a running cluster. Moves the existing logs
 * along, because the failover history is reconstructed from them.
 *
 * @throws {UsageError} before any change, for the reasons of `assertLogDirUsable`
 */
export function applyLogDirSettings(settings: LogSettings, paths: StatePaths): void {
  const { dir } = settings;
  assertLogDirUsable(settings, paths);
  try {
    if (dir !== null) claimDir(dir, settings, paths);
    if (tryReadLink(paths.logs) !== dir) switchLogDir(dir, paths);
    if (dir !== null) setPermissions(dir, settings);
  } catch (cause) {
    if (cause instanceof UsageError) throw cause;
    throw new VedetteError(`setting up the log directory ${dir ?? paths.logs}`, {
      cause,
      next: "check the permissions and the free space of that directory, then run `vedette up` again",
    });
  }
}

function claimDir(dir: string, settings: LogSettings, paths: StatePaths): void {
  if (!existsSync(dir)) {
    const created = listParents(dir).filter((parent) => !existsSync(parent));
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    assertLogDirUsable(settings, paths); // in a directory such as /tmp, another user may have been faster
    for (const parent of created) chmodSync(parent, 0o755); // the group must be able to reach the directory
  }
  replaceFileIfChanged(join(dir, OWNER_FILE), `${resolveRealPath(paths.root)}\n`);
}

/** Moves the logs to `dir`, or back into the state directory if it is null. */
function switchLogDir(dir: string | null, paths: StatePaths): void {
  const [staging, retired] = [`${paths.logs}.new`, `${paths.logs}.old`];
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
    appendFileSync(target, readFileSync(source), { mode: 0o600 });
    utimesSync(target, atime, mtime);
    rmSync(source);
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
