import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/**
 * Docker daemons and their bridges outlive a killed test run, and can occupy a subnet that the next run
 * needs.
 */

/** Records this process as the owner of the test Docker daemon in `dir`. */
export function recordEngineOwner(dir: string): void {
  const tempFile = join(dir, `owner.${process.pid}.new`);
  writeFileSync(tempFile, `${process.pid} ${readProcessStartTime(process.pid)}`);
  renameSync(tempFile, join(dir, "owner"));
}

/**
 * Takes ownership of the test Docker daemons whose owner has exited, and returns their directories. Each
 * directory goes to only one process.
 */
export function acquireOrphanedEngines(): string[] {
  const names = readdirSync(tmpdir()).filter((name) => name.startsWith("vdk-"));
  return names.map((name) => join(tmpdir(), name)).filter((dir) => tryAcquireOrphan(dir));
}

/**
 * Takes ownership of `dir` if its owner has exited, and returns true on success. Skips a directory without an
 * owner file, which is either not a daemon's or still being created.
 */
function tryAcquireOrphan(dir: string): boolean {
  try {
    const owner = readFileSync(join(dir, "owner"), "utf8");
    const [pid = "", start = ""] = owner.split(" ");
    if (readProcessStartTime(Number(pid)) === start) return false;
    // Of the processes that see the same dead owner, only one can create this file. Later processes see the
    // new, live owner.
    writeFileSync(join(dir, `adopted-from-${pid}-${start}`), "", { flag: "wx" });
  } catch {
    return false;
  }
  recordEngineOwner(dir);
  return true;
}

/**
 * Returns a process's start time in clock ticks since boot, or "" if the process does not exist. The start
 * time detects PID reuse.
 */
function readProcessStartTime(pid: number): string {
  const file = `/proc/${pid}/stat`;
  if (!existsSync(file)) return "";
  // The second field is the command name in parentheses, which can contain spaces.
  return readFileSync(file, "utf8").split(") ").at(-1)?.split(" ")[19] ?? "";
}

/**
 * Returns the PIDs of the Docker daemon in `dir`, its containerd and shims, followed by the container
 * processes.
 */
export function listEnginePids(dir: string): number[] {
  const listed = execFileSync("ps", ["-eo", "pid=,ppid=,args="], { encoding: "utf8" }).split("\n");
  const all = listed.map((line) => {
    const [pid = "", ppid = "", binary = "", ...args] = line.trim().split(/\s+/);
    return { pid: Number(pid), ppid: Number(ppid), program: binary, args };
  });
  const engine = all.filter(
    ({ program: binary, args }) =>
      /(^|\/)(dockerd|containerd(-shim.*)?)$/.test(binary) && args.some((arg) => arg.includes(`${dir}/`)),
  );
  const shims = new Set(
    engine.filter(({ program: binary }) => binary.includes("shim")).map(({ pid }) => pid),
  );
  const inContainers = all.filter(({ ppid }) => shims.has(ppid));
  return [...engine, ...inContainers].map(({ pid }) => pid);
}

/**
 * Sends SIGKILL to the processes in order. Ignores those that have already exited, because killing one can
 * terminate others.
 */
export function killPids(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      process.kill(pid, "SIGKILL");
    } catch {
      // The process has already exited.
    }
  }
}
