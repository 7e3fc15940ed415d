import { readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { Progress } from "../cluster/snapshot.ts";
import type { Usage } from "./node-host.ts";
import { textOrNull, linkOrNull, namesIn } from "./file-reads.ts";
import { orNull } from "../errors.ts";

/** O_ACCMODE and O_RDONLY of open(2). */
const ACCESS = 3;
const READS = 0;

/**
 * The progress of a server's process in reading or writing its data at this moment, as Linux tells it. While Redis loads small values, or
 * saves before it ends, it answers nobody, and looks as if it hung.
 *
 * Null when it does neither, also because it was stopped (SIGSTOP), and where nobody may know: on another system, or of another user's process.
 */
export function processProgress(pid: number): Progress | null {
  return orNull(() => {
    if (/^State:\s*T/m.test(readFileSync(`/proc/${pid}/status`, "utf8"))) return null;
    const files = readdirSync(`/proc/${pid}/fd`).map((fd) => orNull(() => progressOf(pid, fd)));
    return files.find((file) => file !== null) ?? null;
  });
}

/**
 * The server that is this process, or below it: a container's own process is an init. Null where its files are not ours to see, for then one that
 * loads could not be told from one that is stuck.
 */
export function serverIn(pid: number): number | null {
  return orNull(() => {
    readlinkSync(`/proc/${pid}/cwd`);
    if (/^(?:redis|valkey)-server$/m.test(readFileSync(`/proc/${pid}/comm`, "utf8"))) return pid;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    return children.map((child) => serverIn(Number(child))).find((found) => found !== null) ?? null;
  });
}

/** Null where nobody may know: on another system, or in another container. */
export function processUsage(pid: number): Usage | null {
  const status = textOrNull(`/proc/${pid}/status`);
  if (status === null) return null;
  const kilobytes = Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0);
  return { computes: /^State:\s*R/m.test(status), memoryBytes: kilobytes * 1024 };
}

/**
 * Whether a server appends to the file of this name: it has it open for as long as it does. False also where nobody may know,
 * and for a file that was deleted.
 */
export function isAppending(pid: number, name: string): boolean {
  return openFiles(pid)
    .map((path) => basename(path))
    .some((file) => file.startsWith(name) && !file.endsWith(" (deleted)"));
}

/** A process's open files, as the kernel names them, but for those closed since they were listed; none of another user's, or of one that has ended. */
export function openFiles(pid: number | string): string[] {
  return namesIn(`/proc/${pid}/fd`).flatMap((fd) => linkOrNull(`/proc/${pid}/fd/${fd}`) ?? []);
}

/** Throws for a file that was closed since it was listed. */
function progressOf(pid: number, fd: string): Progress | null {
  if (!statSync(`/proc/${pid}/fd/${fd}`).isFile()) return null;
  const path = readlinkSync(`/proc/${pid}/fd/${fd}`);
  // It works in its data directory; what else it reads is no data.
  if (!path.startsWith(`${readlinkSync(`/proc/${pid}/cwd`)}/`)) return null;
  const info = readFileSync(`/proc/${pid}/fdinfo/${fd}`, "utf8");
  const at = Number(/^pos:\s*(\d+)/m.exec(info)?.[1]);
  const flags = Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? "", 8);
  if ((flags & ACCESS) !== READS)
    return /^temp-.*\.rdb$/.test(basename(path))
      ? { work: "save", done: at, total: null, unit: "bytes" }
      : null;
  const { before, total } = sizes(pid, fd, path);
  return total === 0 ? null : { work: "load", done: before + at, total, unit: "bytes" };
}

/** Since Redis 7 an append-only file is several, read one after the other. */
function sizes(pid: number, fd: string, path: string): { before: number; total: number } {
  const name = basename(path);
  const own = statSync(`/proc/${pid}/fd/${fd}`).size;
  if (partOf(name) === null) return { before: 0, total: own };
  // Redis works in its data directory, which in a container has another name for us.
  const dir = `/proc/${pid}/cwd/${basename(dirname(path))}`;
  const parts = readdirSync(dir)
    .filter((each) => partOf(each) !== null)
    .toSorted((one, other) => (partOf(one) ?? 0) - (partOf(other) ?? 0))
    .map((each) => ({ each, size: statSync(`${dir}/${each}`).size }));
  const at = parts.findIndex(({ each }) => each === name);
  return { before: sumOf(parts.slice(0, at)), total: sumOf(parts) };
}

/** `appendonly.aof.3.base.rdb` comes before `appendonly.aof.3.incr.aof`, and that before the next number. */
function partOf(name: string): number | null {
  const [, at, kind] = /\.(\d+)\.(base|incr)\.(?:rdb|aof)$/.exec(name) ?? [];
  return at === undefined ? null : 2 * Number(at) + Number(kind === "incr");
}

function sumOf(parts: readonly { size: number }[]): number {
  return parts.reduce((sum, { size }) => sum + size, 0);
}
