import { accessSync, constants, existsSync, lstatSync, readlinkSync, type Stats } from "node:fs";
import { delimiter, join, resolve, dirname, isAbsolute } from "node:path";
import { VedetteError, tryOrNull, UsageError } from "../../../base/errors.ts";
import { advise, setting, shell } from "../../../base/remedy.ts";
import type { Topology } from "../../../config/topology.ts";

/**
 * Absolute paths of the Redis binaries. Sentinel runs as `redis-server --sentinel`, so it needs no separate
 * binary.
 */
export interface RedisBinaries {
  server: string;
  cli: string;
}

/**
 * Returns this process's environment with the configured `binaries` directory prepended to PATH.
 *
 * @throws {UsageError} if another user can replace the binaries in that directory
 */
export function getEnvWithBinariesPath({ binaries }: Pick<Topology, "binaries">): NodeJS.ProcessEnv {
  // PATH treats a name with a colon as several directories.
  for (const dir of binaries?.split(delimiter) ?? []) assertTrustedBinaries(resolve(dir));
  const { PATH = "" } = process.env;
  return binaries === null ? process.env : { ...process.env, PATH: `${binaries}${delimiter}${PATH}` };
}

/** Finds the engine's server and CLI. Throws with installation instructions if one is missing. */
export function requireRedisBinaries(
  topology: Pick<Topology, "engine" | "binaries">,
  env = getEnvWithBinariesPath(topology),
): RedisBinaries {
  return {
    server: requireBinary(`${topology.engine}-server`, env),
    cli: requireBinary(`${topology.engine}-cli`, env),
  };
}

/**
 * Returns the absolute path of a binary on PATH. Throws with instructions for installing the server if it is
 * missing.
 */
export function requireBinary(name: string, env: NodeJS.ProcessEnv): string {
  const found = findOnPath(name, env);
  if (found !== null) return found;
  throw new VedetteError(`looking for ${name}: the binary was not found on PATH`, {
    next: name.startsWith("valkey-")
      ? advise`${setting("engine", "valkey")} requires Valkey: install it, for example with ${shell`sudo apt-get install valkey-server valkey-tools`} on Debian 13, or set ${setting("binaries")} to its directory`
      : advise`install Redis, for example with ${shell`sudo apt-get install redis-server redis-tools`}`,
  });
}

/**
 * Returns the absolute path of a binary on PATH, or null. Accepts `valkey-*` for `redis-*`, because Valkey
 * packages may not provide the Redis names.
 */
export function findOnPath(name: string, env: NodeJS.ProcessEnv): string | null {
  const names = [name, name.replace(/^redis-/, "valkey-")];
  const dirs = (env["PATH"] ?? "").split(delimiter);
  const candidates = dirs.flatMap((dir) => names.map((each) => join(dir || ".", each)));
  return candidates.find(isExecutable) ?? null;
}

function isExecutable(path: string): boolean {
  if (!existsSync(path)) return false; // most candidates do not exist, and this check is cheaper than an exception
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;
/** The Linux limit on symlinks in one path (MAXSYMLINKS). */
const MAX_SYMLINKS = 40;
const BINARIES = ["server", "cli", "check-rdb", "check-aof", "benchmark"].flatMap((name) => [
  `redis-${name}`,
  `valkey-${name}`,
]);

/** Thrown if another user can replace the configured Redis or Valkey binaries. */
export class UntrustedBinariesError extends UsageError {}

/**
 * Refuses a directory of Redis or Valkey binaries that a user other than root and the current user can
 * change.
 *
 * Checks the directory, each binary that Vedette runs, all their parent directories, and every symlink on the
 * way. A sticky directory such as /tmp is accepted as a parent, because other users cannot replace an entry
 * that they do not own.
 *
 * @param dir an absolute path
 * @throws {UntrustedBinariesError} naming the path that another user can change
 */
export function assertTrustedBinaries(dir: string): void {
  for (const path of [dir, ...BINARIES.map((name) => join(dir, name))]) {
    const reason = findUntrustedComponent(path);
    if (reason === null) continue;
    throw new UntrustedBinariesError(
      `refusing to run the binaries in ${dir}: another user can replace them, because ${reason}`,
      {
        next: "install them in a directory that only you or root can write to, or correct that path with chown and chmod go-w",
      },
    );
  }
}

/** Resolves `path` one component at a time, as the kernel does. Returns why another user can change it, or null. */
export function findUntrustedComponent(path: string): string | null {
  const pending = path.split("/");
  let current = "/";
  let symlinks = 0;
  for (let name = pending.shift(); name !== undefined; name = pending.shift()) {
    const next = name === ".." ? dirname(current) : join(current, name);
    const stats = tryOrNull(() => lstatSync(next));
    // A missing file is only safe if no other user can create it.
    if (stats === null) break;
    // The owner of a symlink can only replace it in a shared directory.
    const ownerMatters = !stats.isSymbolicLink() || isShared(lstatSync(current));
    if (ownerMatters && !hasTrustedOwner(stats)) return `${next} belongs to uid ${stats.uid}`;
    if (stats.isSymbolicLink()) {
      if (++symlinks > MAX_SYMLINKS) return `${next} is part of a symlink loop`;
      const target = readlinkSync(next);
      if (isAbsolute(target)) current = "/";
      pending.unshift(...target.split("/"));
      continue;
    }
    const isSticky = stats.isDirectory() && (stats.mode & STICKY) !== 0;
    if (isShared(stats) && !isSticky) return describeShared(next);
    current = next;
  }
  return isShared(lstatSync(current)) ? describeShared(current) : null;
}

function hasTrustedOwner({ uid }: Stats): boolean {
  return uid === 0 || uid === process.geteuid?.();
}

function isShared({ mode }: Stats): boolean {
  return (mode & WRITABLE_BY_OTHERS) !== 0;
}

function describeShared(path: string): string {
  return `${path} is writable by its group or by all users`;
}
