import { spawn, type ChildProcess, type SpawnOptions } from "node:child_process";
import { closeSync, constants, openSync, readdirSync } from "node:fs";
import { tryReadText } from "../../../base/file-reads.ts";
import { findOnPath } from "./binaries.ts";
import { openLogFile } from "../../../state/log-files.ts";
import type { StatePaths } from "../../../state/state-paths.ts";
import { createPrivateDir } from "../../../state/state-files.ts";

/** The O_CLOEXEC flag in `/proc/PID/fdinfo`. */
const O_CLOEXEC = 0o2000000;

/**
 * Starts a process that outlives this one and inherits no file descriptors except those in `options.stdio`.
 *
 * The caller may have opened others: with `(flock -n 9 && vedette up) 9>lock`, the whole cluster would keep
 * the lock. Node.js passes on inherited descriptors above 16 (`uv_disable_stdio_inheritance` stops at the
 * first gap) and cannot close one only in the child, so bash closes them on `exec`.
 */
export function spawnDetached(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const detached = { ...options, detached: true };
  const passedCount = Array.isArray(options.stdio) ? options.stdio.length : 0;
  const fds = listInheritableFds().filter((fd) => fd >= passedCount);
  const bash = fds.length === 0 ? null : findOnPath("bash", process.env);
  if (bash === null) return spawn(command, args, detached);
  const redirections = fds.map((fd) => `${fd}>&-`).join(" ");
  return spawn(bash, ["-c", `exec "$0" "$@" ${redirections}`, command, ...args], detached);
}

/** Spawn options for a process that writes to a log file. */
interface LoggedSpawnOptions extends Pick<SpawnOptions, "cwd" | "env"> {
  /** The file that stdout and stderr are appended to. */
  log: string;
  paths: StatePaths;
  /** Defaults to the empty file `StatePaths.stdin`. */
  stdin?: "pipe";
}

/**
 * Starts a detached process with its output appended to a log file. This process can exit without waiting for
 * it.
 */
export function spawnLogged(
  command: string,
  args: readonly string[],
  { log, paths, stdin, ...options }: LoggedSpawnOptions,
): ChildProcess {
  createPrivateDir(paths.run);
  const input = openSync(paths.stdin, constants.O_RDONLY | constants.O_CREAT, 0o600);
  let output: number | undefined;
  try {
    output = openLogFile(log, "a");
    const child = spawnDetached(command, args, { ...options, stdio: [stdin ?? input, output, output] });
    child.unref();
    return child;
  } finally {
    closeSync(input);
    if (output !== undefined) closeSync(output);
  }
}

/** Describes how a child process exited, given the arguments of its `exit` event. */
export function describeProcessExit(code: number | null, signal: NodeJS.Signals | null): string {
  return signal === null ? `exit code ${code}` : `killed by ${signal}`;
}

/**
 * Lists the file descriptors above 2 that a child would inherit. Except on Linux, the flags are unknown, so
 * all open ones are listed.
 */
function listInheritableFds(): number[] {
  const linux = process.platform === "linux";
  const open = readdirSync(linux ? "/proc/self/fd" : "/dev/fd").map(Number);
  return open.filter((fd) => fd > 2 && (!linux || isInheritable(fd)));
}

function isInheritable(fd: number): boolean {
  // The descriptor used to list the directory is already closed and has no fdinfo.
  const flags = /^flags:\s*(\d+)/m.exec(tryReadText(`/proc/self/fdinfo/${fd}`) ?? "")?.[1];
  return flags !== undefined && (Number.parseInt(flags, 8) & O_CLOEXEC) === 0;
}

/**
 * Limits the console's memory use. Its pages are small, but V8 would keep as much memory as it can.
 * `--no-opt` is set because optimizing code that runs once a second costs more than it saves.
 */
export const CONSOLE_NODE_FLAGS = [
  "--max-old-space-size=64",
  "--max-semi-space-size=1",
  "--optimize-for-size",
  "--no-opt",
];
