import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";

/**
 * The reason why a slow disk cannot be simulated on this host, or null if it can. Some sandboxes forbid
 * tracing other processes.
 */
export const slowDiskSkipReason =
  spawnSync("strace", ["-qq", "-o", "/dev/null", "true"]).status === 0 ? null : "strace does not work here";

/** Runs `work` while strace delays every fsync and fdatasync of process `pid` by `delayMs`. */
export async function withSlowFsync<T>(pid: number, delayMs: number, work: () => Promise<T>): Promise<T> {
  const inject = `inject=fsync,fdatasync:delay_enter=${delayMs * 1000}`;
  const tracer = spawn("strace", ["-f", "-e", "trace=fsync,fdatasync", "-e", inject, "-p", String(pid)], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  // strace exits by itself if it cannot attach, or when the traced process exits.
  const closed = once(tracer, "close");
  try {
    const [stderr] = await Promise.race([once(tracer.stderr, "data"), closed]);
    if (!String(stderr).includes("attached")) throw new Error(`tracing ${pid}: ${String(stderr)}`);
    tracer.stderr.resume();
    return await work();
  } finally {
    tracer.kill();
    await closed;
  }
}
