import { lstatSync, readlinkSync, type Stats } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { tryOrNull, UsageError } from "../../base/errors.ts";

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
function findUntrustedComponent(path: string): string | null {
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
