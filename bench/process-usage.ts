import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { tryOrNull } from "../src/base/errors.ts";

/** Memory and CPU time used by a process. */
export interface ProcessUsage {
  rssBytes: number;
  /** User plus system CPU time, in ms. */
  cpuMs: number;
}

/** Length of a kernel clock tick, in ms. USER_HZ is 100 on every architecture that Node.js supports. */
const TICK_MS = 10;

/** Returns the memory and CPU time of a process, or null if it has exited. */
export function getProcessUsage(pid: number): ProcessUsage | null {
  // An exited process has no files in /proc, and `ps` exits with status 1.
  return tryOrNull(() => (process.platform === "linux" ? readUsageFromProc(pid) : readUsageFromPs(pid)));
}

function readUsageFromProc(pid: number): ProcessUsage | null {
  const dir = `/proc/${resolveServerPid(pid)}`;
  return parseProcUsage(readFileSync(`${dir}/stat`, "utf8"), readFileSync(`${dir}/status`, "utf8"));
}

/**
 * Returns the PID of the server itself. In a container, `pid` is the idle `docker-init` and the server is its
 * child.
 */
function resolveServerPid(pid: number): number {
  if (readFileSync(`/proc/${pid}/comm`, "utf8").trim() !== "docker-init") return pid;
  const [child] = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
  return child === undefined || child === "" ? pid : Number(child);
}

/** Parses the CPU time from `/proc/PID/stat` and the memory from `/proc/PID/status` (VmRSS, always in kB). */
function parseProcUsage(stat: string, status: string): ProcessUsage | null {
  // The command name is in parentheses and may contain spaces and parentheses, so the fields start after the
  // last ")".
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const ticks = Number(fields[11]) + Number(fields[12]);
  const kilobytes = /^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1];
  return Number.isNaN(ticks) || kilobytes === undefined
    ? null
    : { rssBytes: Number(kilobytes) * 1024, cpuMs: ticks * TICK_MS };
}

function readUsageFromPs(pid: number): ProcessUsage | null {
  return parsePsUsage(execFileSync("ps", ["-o", "rss=,time=", "-p", String(pid)], { encoding: "utf8" }));
}

/**
 * Parses a `ps` line such as `3456 1-02:03:04.56`: RSS in kB, then CPU time as
 * [[days-]hours:]minutes:seconds.
 */
function parsePsUsage(line: string): ProcessUsage | null {
  const [, kilobytes, days = "0", clock = ""] = /^\s*(\d+)\s+(?:(\d+)-)?([\d:.]+)\s*$/.exec(line) ?? [];
  if (kilobytes === undefined) return null;
  const seconds = clock.split(":").reduce((sum, part) => sum * 60 + Number(part), 0);
  return { rssBytes: Number(kilobytes) * 1024, cpuMs: Math.round((Number(days) * 86_400 + seconds) * 1000) };
}
