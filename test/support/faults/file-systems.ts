import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { onTestFinished } from "vitest";

/**
 * Mounts a file system without hard links until the test ends. Returns false without root. It is mqueue, which is built
 * into Linux, in an IPC namespace of its own.
 */
export async function mountWithoutHardLinks(dir: string): Promise<boolean> {
  // The file system accepts new files only while a process is in that namespace.
  const script = `exec unshare --ipc sh -c 'mount -t mqueue none "$0" && echo mounted && exec cat' "$0"`;
  const holder = spawn("sh", ["-c", script, dir], { stdio: ["pipe", "pipe", "ignore"] });
  const mounted = once(holder.stdout, "data").then(() => true);
  if (!(await Promise.race([mounted, once(holder, "close").then(() => false)]))) return false;
  onTestFinished(() => {
    holder.stdin.end();
    execFileSync("umount", [dir]);
  });
  return true;
}
