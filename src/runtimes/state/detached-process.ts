import { spawn, type ChildProcess, type SpawnOptions } from "node:child_process";
import { readdirSync, openSync, closeSync } from "node:fs";
import { dirname } from "node:path";
import { tryReadText } from "../file-reads.ts";
import { findOnPath } from "./binaries.ts";
import { createPrivateDir } from "./files.ts";

/** O_CLOEXEC as /proc/PID/fdinfo shows it. */
const O_CLOEXEC = 0o2000000;

/**
 * Starts a process that outlives us, and hands it no open files but its own 0, 1 and 2.
 *
 * Whoever typed our command may have opened others: with `(flock -n 9 && vedette up) 9>lock` the whole cluster would
 * keep the lock. Node hands on what it was handed above 16 (uv_disable_stdio_inheritance stops at the first gap), and
 * cannot close a file in the child alone; bash can, in the moment in which it becomes the program.
 */
export function spawnDetached(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const detached = { ...options, detached: true };
  const fds = listInheritableFds();
  const bash = fds.length === 0 ? null : findOnPath("bash", process.env);
  if (bash === null) return spawn(command, args, detached);
  const redirections = fds.map((fd) => `${fd}>&-`).join(" ");
  return spawn(bash, ["-c", `exec "$0" "$@" ${redirections}`, command, ...args], detached);
}

/** Where a process writes, and what else it is started with. */
interface LoggedSpawnOptions extends Pick<SpawnOptions, "cwd" | "env"> {
  /** Its output is appended to this file. */
  log: string;
  stdin?: "ignore" | "pipe";
}

/** The same for one that has a log, and that we do not wait for at our own end. */
export function spawnLogged(
  command: string,
  args: readonly string[],
  { log, stdin = "ignore", ...options }: LoggedSpawnOptions,
): ChildProcess {
  createPrivateDir(dirname(log));
  const fd = openSync(log, "a", 0o600);
  const child = spawnDetached(command, args, { ...options, stdio: [stdin, fd, fd] });
  closeSync(fd);
  child.unref();
  return child;
}

/** How a child has ended, by what its `exit` event tells. */
export function describeProcessExit(code: number | null, signal: NodeJS.Signals | null): string {
  return signal === null ? `exit code ${code}` : `ended by ${signal}`;
}

/** Files of ours that a child would get, beside 0, 1 and 2. Where the system does not tell, all that are open. */
function listInheritableFds(): number[] {
  const linux = process.platform === "linux";
  const open = readdirSync(linux ? "/proc/self/fd" : "/dev/fd").map(Number);
  return open.filter((fd) => fd > 2 && (!linux || isInheritable(fd)));
}

function isInheritable(fd: number): boolean {
  // There is nothing of the directory that was just read.
  const flags = /^flags:\s*(\d+)/m.exec(tryReadText(`/proc/self/fdinfo/${fd}`) ?? "")?.[1];
  return flags !== undefined && (Number.parseInt(flags, 8) & O_CLOEXEC) === 0;
}
