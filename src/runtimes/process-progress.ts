import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { Progress } from "../cluster/snapshot.ts";
import type { ProcessUsage } from "./node-host.ts";
import { tryReadText, tryReadLink, tryReadDir } from "./file-reads.ts";
import { tryOrNull } from "../errors.ts";

/** O_ACCMODE and O_RDONLY of open(2). */
const O_ACCMODE = 3;
const O_RDONLY = 0;

/**
 * The progress of a server's process in reading or writing its data at this moment, as Linux tells it. While Redis loads small values, or
 * saves before it ends, it answers nobody, and looks as if it hung.
 *
 * Null when it does neither, also because it was stopped (SIGSTOP), and where nobody may know: on another system, or of another user's process.
 */
export function readProcessProgress(pid: number): Progress | null {
  return tryOrNull(() => {
    if (/^State:\s*T/m.test(readFileSync(`/proc/${pid}/status`, "utf8"))) return null;
    const files = readdirSync(`/proc/${pid}/fd`).map((fd) => tryOrNull(() => readFdProgress(pid, fd)));
    return files.find((file) => file !== null) ?? null;
  });
}

/**
 * The server that is this process, or below it: a container's own process is an init. Null where its files are not ours to see, for then one that
 * loads could not be told from one that is stuck.
 */
export function findServerPid(pid: number): number | null {
  return tryOrNull(() => {
    readlinkSync(`/proc/${pid}/cwd`);
    if (/^(?:redis|valkey)-server$/m.test(readFileSync(`/proc/${pid}/comm`, "utf8"))) return pid;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    return children.map((child) => findServerPid(Number(child))).find((found) => found !== null) ?? null;
  });
}

/** Null where nobody may know: on another system, or in another container. */
export function readProcessUsage(pid: number): ProcessUsage | null {
  const status = tryReadText(`/proc/${pid}/status`);
  if (status === null) return null;
  const kilobytes = Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0);
  return { isRunnable: /^State:\s*R/m.test(status), memoryBytes: kilobytes * 1024 };
}

/**
 * Whether a server appends to the file of this name: it has it open for as long as it does. False also where nobody may know,
 * and for a file that was deleted.
 */
export function isAppendingToAof(pid: number, name: string): boolean {
  return listOpenFiles(pid)
    .map((path) => basename(path))
    .some((file) => file.startsWith(name) && !file.endsWith(" (deleted)"));
}

/** A process's open files, as the kernel names them, but for those closed since they were listed; none of another user's, or of one that has ended. */
export function listOpenFiles(pid: number | string): string[] {
  return tryReadDir(`/proc/${pid}/fd`).flatMap((fd) => tryReadLink(`/proc/${pid}/fd/${fd}`) ?? []);
}

/** Throws for a file that was closed since it was listed. */
function readFdProgress(pid: number, fd: string): Progress | null {
  if (!statSync(`/proc/${pid}/fd/${fd}`).isFile()) return null;
  const path = readlinkSync(`/proc/${pid}/fd/${fd}`);
  // It works in its data directory; what else it reads is no data.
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

/** Since Redis 7 an append-only file is several, read one after the other. */
function measureLoadSizes(pid: number, fd: string, path: string): { before: number; total: number } {
  const name = basename(path);
  const fileSize = statSync(`/proc/${pid}/fd/${fd}`).size;
  if (getAofPartOrder(name) === null) return { before: 0, total: fileSize };
  // Redis works in its data directory, which in a container has another name for us.
  const dir = `/proc/${pid}/cwd/${basename(dirname(path))}`;
  const parts = readdirSync(dir)
    .filter((each) => getAofPartOrder(each) !== null)
    .toSorted((one, other) => (getAofPartOrder(one) ?? 0) - (getAofPartOrder(other) ?? 0))
    .map((each) => ({ each, size: statSync(`${dir}/${each}`).size }));
  const index = parts.findIndex(({ each }) => each === name);
  return { before: sumSizes(parts.slice(0, index)), total: sumSizes(parts) };
}

/** `appendonly.aof.3.base.rdb` comes before `appendonly.aof.3.incr.aof`, and that before the next number. */
function getAofPartOrder(name: string): number | null {
  const [, sequence, kind] = /\.(\d+)\.(base|incr)\.(?:rdb|aof)$/.exec(name) ?? [];
  return sequence === undefined ? null : 2 * Number(sequence) + Number(kind === "incr");
}

function sumSizes(parts: readonly { size: number }[]): number {
  return parts.reduce((sum, { size }) => sum + size, 0);
}
