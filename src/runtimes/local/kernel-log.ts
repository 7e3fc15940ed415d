import { closeSync, constants, openSync, readSync } from "node:fs";
import type { ProcessIdentity } from "../state/identity.ts";

/** One record is at most so long (PRINTK_MESSAGE_MAX and its prefix): bytes. */
const MAX_RECORD_BYTES = 8_192;
/** The kernel keeps no more than some tens of thousands. */
const MAX_RECORDS = 100_000;

/** In /proc, whatever the kernel counts in (USER_HZ). */
const TICKS_PER_SECOND = 100;
/** The clock of the kernel's log is never set right, unlike that of processes: it may be off by this part of the time since the boot. */
const MAX_CLOCK_DRIFT = 0.001;

/** Why the kernel ended this process, if it was for want of memory, which nobody else tells; null also where its log is closed to us. */
export function findOomKill(
  { pid, start }: ProcessIdentity,
  lines: Iterable<string> = readKernelLog(),
): string | null {
  let found: string | null = null;
  const startedUs = (Number(start) / TICKS_PER_SECOND) * 1e6 * (1 - MAX_CLOCK_DRIFT);
  for (const line of lines) {
    // oom_kill.c, __oom_kill_process; "Memory cgroup out of memory" where a limit of its own was reached.
    const [, scope, killedPid, kilobytes] =
      /(Memory cgroup out|Out) of memory: Killed process (\d+) .*?anon-rss:(\d+)kB/i.exec(line) ?? [];
    if (Number(killedPid) !== pid) continue;
    // The log goes back to the boot, and an older victim may have had the same pid. "3,1002,9000001,-;…": the third is when, in µs.
    if (!(Number(line.split(",", 3)[2]) >= startedUs)) continue;
    const exhausted = /cgroup/i.test(scope ?? "") ? "the memory that it may use" : "the machine's memory";
    found = `killed by the kernel: ${exhausted} was full, and it had ${Math.round(Number(kilobytes) / 1024)} MiB`;
  }
  return found;
}

/** Each read of the device gives one record, and fails when there is no further one (Documentation/ABI/testing/dev-kmsg). */
function* readKernelLog(): Generator<string> {
  let log: number;
  try {
    log = openSync("/dev/kmsg", constants.O_RDONLY | constants.O_NONBLOCK);
  } catch {
    return; // not Linux, a container, or no right to it (dmesg_restrict)
  }
  const record = Buffer.alloc(MAX_RECORD_BYTES);
  try {
    for (let i = 0; i < MAX_RECORDS; i++) yield record.toString("latin1", 0, readSync(log, record));
  } catch {
    return; // the end, or records that were written over while we read
  } finally {
    closeSync(log);
  }
}
