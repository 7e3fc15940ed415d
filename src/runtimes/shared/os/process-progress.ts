import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { readSchedulerTimes } from "../../../base/cpu-starvation.ts";
import type { Progress } from "../../../cluster/snapshot.ts";
import type { ProcessUsage } from "../../interface/node-host.ts";
import { tryReadText, tryReadLink, tryReadDir } from "../../../base/file-reads.ts";
import { tryOrNull } from "../../../base/errors.ts";

/** `O_ACCMODE` and `O_RDONLY` from open(2). */
const O_ACCMODE = 3;
const O_RDONLY = 0;

/**
 * Reads from `/proc` how far a server has loaded or saved its data. While Redis loads small values or saves
 * on shutdown, it does not reply and appears to hang.
 *
 * Returns null if the process is doing neither or is stopped (SIGSTOP), and if the information is unavailable
 * (not Linux, or another user's process).
 */
export function readLoadOrSaveProgress(pid: number): Progress | null {
  return tryOrNull(() => {
    if (/^State:\s*T/m.test(readFileSync(`/proc/${pid}/status`, "utf8"))) return null;
    const files = readdirSync(`/proc/${pid}/fd`).map((fd) => tryOrNull(() => readFdProgress(pid, fd)));
    return files.find((file) => file !== null) ?? null;
  });
}

/**
 * Finds the Redis or Valkey server among a process and its descendants, since a container's main process is
 * an init. Until the server starts, it may find the RDB checker that the start script runs. Returns null if the
 * server's files are not readable, because a loading server could then not be distinguished from a hung one.
 */
export function findServerPid(pid: number): number | null {
  return tryOrNull(() => {
    readlinkSync(`/proc/${pid}/cwd`);
    // The kernel shortens the name to 15 characters.
    if (/^(?:redis|valkey)-(?:server|check-rdb?)$/m.test(readFileSync(`/proc/${pid}/comm`, "utf8")))
      return pid;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    return children.map((child) => findServerPid(Number(child))).find((found) => found !== null) ?? null;
  });
}

/**
 * Reads a process's resource usage from `/proc`. Returns null if it is unavailable (not Linux, or the process
 * is in another container).
 */
export function readProcessUsage(pid: number): ProcessUsage | null {
  const status = tryReadText(`/proc/${pid}/status`);
  if (status === null) return null;
  const kilobytes = Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0);
  const cpuMs = readSchedulerTimes(pid)?.runningMs ?? 0;
  return {
    isRunnable: /^State:\s*R/m.test(status),
    isSuspended: /^State:\s*[Tt]/m.test(status),
    cpuMs,
    memoryBytes: kilobytes * 1024,
  };
}

/**
 * Returns true if a server has the AOF with this name open, which it does for as long as it appends to it.
 * Returns false if the file was deleted or the information is unavailable.
 */
export function isAppendingToAof(pid: number, name: string): boolean {
  return listOpenFiles(pid)
    .map((path) => basename(path))
    .some((file) => file.startsWith(name) && !file.endsWith(" (deleted)"));
}

/**
 * Returns the paths of a process's open files, skipping any that are closed during the call. Returns an empty
 * list for another user's process or one that has exited.
 */
export function listOpenFiles(pid: number | string): string[] {
  return tryReadDir(`/proc/${pid}/fd`).flatMap((fd) => tryReadLink(`/proc/${pid}/fd/${fd}`) ?? []);
}

/**
 * Returns the load or save progress of one file descriptor, or null. Throws if the descriptor has been
 * closed.
 */
function readFdProgress(pid: number, fd: string): Progress | null {
  if (!statSync(`/proc/${pid}/fd/${fd}`).isFile()) return null;
  const path = readlinkSync(`/proc/${pid}/fd/${fd}`);
  // The server's working directory is its data directory, so files elsewhere are not data.
  if (!path.startsWith(`${readlinkSync(`/proc/${pid}/cwd`)}/`)) return null;
  const info = readFileSync(`/proc/${pid}/fdinfo/${fd}`, "utf8");
  const position = Number(/^pos:\s*(\d+)/m.exec(info)?.[1]);
  const flags = Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? "", 8);
  if ((flags & O_ACCMODE) !== O_RDONLY)
    return /^temp-.*\.rdb$/.test(basename(path))
      ? { work: "save", done: position, total: null, unit: "bytes" }
      : null;
  const { before, total } = measureLoadSizes(pid, fd, path);
  return total === 0 ? null : { work: "load", done: before + position, total, unit: "bytes" };
}

/**
 * Returns the total size to load and the size of the files that precede this one. Since Redis 7, an AOF
 * consists of several files that are read in sequence.
 */
function measureLoadSizes(pid: number, fd: string, path: string): { before: number; total: number } {
  const name = basename(path);
  const fileSize = statSync(`/proc/${pid}/fd/${fd}`).size;
  if (getAofPartOrder(name) === null) return { before: 0, total: fileSize };
  // Go through the process's `cwd` link, because a container's data directory has a different path on the
  // host.
  const dir = `/proc/${pid}/cwd/${basename(dirname(path))}`;
  const parts = readdirSync(dir)
    .filter((each) => getAofPartOrder(each) !== null)
    .toSorted((one, other) => (getAofPartOrder(one) ?? 0) - (getAofPartOrder(other) ?? 0))
    .map((each) => ({ each, size: statSync(`${dir}/${each}`).size }));
  const index = parts.findIndex(({ each }) => each === name);
  return { before: sumSizes(parts.slice(0, index)), total: sumSizes(parts) };
}

/**
 * Returns the load order of an AOF part, or null for any other file. `appendonly.aof.3.base.rdb` precedes
 * `appendonly.aof.3.incr.aof`, which precedes the next sequence number.
 */
function getAofPartOrder(name: string): number | null {
  const [, sequence, kind] = /\.(\d+)\.(base|incr)\.(?:rdb|aof)$/.exec(name) ?? [];
  return sequence === undefined ? null : 2 * Number(sequence) + Number(kind === "incr");
}

function sumSizes(parts: readonly { size: number }[]): number {
  return parts.reduce((sum, { size }) => sum + size, 0);
}
