import { execFileSync } from "node:child_process";
import { tryReadText } from "../base/file-reads.ts";

/**
 * Distinguishes a process from a later one with the same PID, by its start time (clock ticks since boot on
 * Linux, `ps -o lstart` elsewhere) and the boot ID.
 */
export interface ProcessIdentity {
  pid: number;
  start: string;
  boot: string;
}

let bootId: string | undefined;

/** Returns the kernel's boot ID, or "none" on systems that do not provide one. */
export function getBootId(): string {
  bootId ??= tryReadText("/proc/sys/kernel/random/boot_id")?.trim() ?? "none";
  return bootId;
}

/**
 * Returns the identity of a running process, or null. A zombie counts as exited, because only its parent can
 * reap it.
 */
export function getProcessIdentity(pid: number): ProcessIdentity | null {
  // qemu-user replaces a process's own /proc/PID/stat with wrong values, but not that of its main thread.
  const stat = tryReadText(pid === process.pid ? `/proc/${pid}/task/${pid}/stat` : `/proc/${pid}/stat`);
  if (stat === null) return process.platform === "linux" ? null : identifyByPs(pid);
  // The command name is in parentheses and may contain spaces and parentheses, so the fields start after the
  // last ")".
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const state = fields[0];
  const start = fields[19];
  if (state === "Z" || state === "X" || start === undefined) return null;
  return { pid, start, boot: getBootId() };
}

/** Returns true if the process is still running, and false if it has exited or its PID was reused. */
export function isProcessAlive(identity: ProcessIdentity): boolean {
  const current = getProcessIdentity(identity.pid);
  return current !== null && current.start === identity.start && current.boot === identity.boot;
}

/** Returns the identity of the current process. */
export function getOwnProcessIdentity(): ProcessIdentity {
  return getProcessIdentity(process.pid) ?? { pid: process.pid, start: "unknown", boot: getBootId() };
}

function identifyByPs(pid: number): ProcessIdentity | null {
  try {
    const options = { encoding: "utf8", env: { ...process.env, LC_ALL: "C" } } as const;
    const lstart = execFileSync("ps", ["-o", "lstart=", "-p", String(pid)], options);
    const start = lstart.trim().replace(/\s+/g, "_"); // same format as assets/lib/process.sh
    return start === "" ? null : { pid, start, boot: getBootId() };
  } catch {
    return null; // ps exits 1 when there is no such process
  }
}
