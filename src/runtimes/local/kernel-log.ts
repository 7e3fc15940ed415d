import { closeSync, constants, openSync, readSync } from "node:fs";
import type { ProcessIdentity } from "../../state/process-identity.ts";

/** The maximum size of a kernel log record, in bytes (`PRINTK_MESSAGE_MAX` plus its prefix). */
const MAX_RECORD_BYTES = 8_192;
/** The kernel keeps at most a few tens of thousands of records. */
const MAX_RECORDS = 100_000;

/** The unit of times in `/proc` (`USER_HZ`), which is independent of the kernel's tick rate. */
const TICKS_PER_SECOND = 100;
/**
 * The maximum drift of the kernel log's clock, as a fraction of the uptime. Unlike the clock for process
 * start times, it is never corrected.
 */
const MAX_CLOCK_DRIFT = 0.001;

/**
 * Describes the OOM kill of a process, which only the kernel log records. Returns null if there was none or
 * the log is not readable.
 */
export function findOomKill(
  { pid, start }: ProcessIdentity,
  lines: Iterable<string> = readKernelLog(),
): string | null {
  let found: string | null = null;
  const startedUs = (Number(start) / TICKS_PER_SECOND) * 1e6 * (1 - MAX_CLOCK_DRIFT);
  for (const line of lines) {
    // The message comes from `__oom_kill_process` in oom_kill.c. It says "Memory cgroup out of memory" if a
    // cgroup limit was reached.
    const [, scope, killedPid, kilobytes] =
      /(Memory cgroup out|Out) of memory: Killed process (\d+) .*?anon-rss:(\d+)kB/i.exec(line) ?? [];
    if (Number(killedPid) !== pid) continue;
    // The log goes back to boot, so an earlier victim may have had the same PID. In "3,1002,9000001,-;…" the
    // third field is the time in µs.
    if (!(Number(line.split(",", 3)[2]) >= startedUs)) continue;
    const exhausted = /cgroup/i.test(scope ?? "") ? "cgroup memory limit reached" : "host out of memory";
    found = `killed by the kernel: ${exhausted} (the process was using ${Math.round(Number(kilobytes) / 1024)} MiB)`;
  }
  return found;
}

/**
 * Yields the records of the kernel log. Each read of `/dev/kmsg` returns one record, and fails when none is
 * left (Documentation/ABI/testing/dev-kmsg).
 */
function* readKernelLog(): Generator<string> {
  let log: number;
  try {
    log = openSync("/dev/kmsg", constants.O_RDONLY | constants.O_NONBLOCK);
  } catch {
    return; // not Linux, in a container, or no permission (`dmesg_restrict`)
  }
  const record = Buffer.alloc(MAX_RECORD_BYTES);
  try {
    for (let i = 0; i < MAX_RECORDS; i++) yield record.toString("latin1", 0, readSync(log, record));
  } catch {
    return; // end of the log, or records were overwritten during the read
  } finally {
    closeSync(log);
  }
}
