import { readdirSync, readFileSync, readlinkSync } from "node:fs";

/**
 * Returns the command lines of the processes whose working directory or arguments refer to a path under
 * `dir`.
 */
export function listProcessesUsingDir(dir: string): string[] {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    try {
      const cwd = readlinkSync(`/proc/${pid}/cwd`);
      const command = readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
      return cwd.startsWith(`${dir}/`) || command.includes(`${dir}/`) ? [command] : [];
    } catch {
      return []; // the process has exited
    }
  });
}
