import { readdirSync, readFileSync, readlinkSync } from "node:fs";

/** Command lines of the processes that work below a directory, or are told of something in it. */
export function listProcessesUsingDir(dir: string): string[] {
  const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    try {
      const cwd = readlinkSync(`/proc/${pid}/cwd`);
      const command = readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
      return cwd.startsWith(`${dir}/`) || command.includes(`${dir}/`) ? [command] : [];
    } catch {
      return []; // it has ended meanwhile
    }
  });
}
