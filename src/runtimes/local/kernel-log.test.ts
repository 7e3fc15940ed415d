import { expect, it } from "vitest";
import { findOomKill } from "./kernel-log.ts";

const LINES = [
  "6,1001,9000000,-;redis-server invoked oom-killer: gfp_mask=0x140cca, order=0, oom_score_adj=0",
  "3,1002,9000001,-;Out of memory: Killed process 4242 (redis-server) total-vm:2103412kB, anon-rss:1048576kB, file-rss:0kB, shmem-rss:0kB, UID:0 pgtables:2100kB oom_score_adj:0",
  "3,1003,9000002,-;Memory cgroup out of memory: Killed process 4343 (redis-server) total-vm:103412kB, anon-rss:51200kB, file-rss:0kB, shmem-rss:0kB, UID:0 pgtables:200kB oom_score_adj:0",
];

/** Creates a process identity. `start` is in hundredths of a second since boot, as in `/proc`. */
const createIdentity = (pid: number, start = 0) => ({ pid, start: `${start}`, boot: "this" });

it("reports an OOM kill, and whether the host or a cgroup ran out of memory", () => {
  expect(findOomKill(createIdentity(4242), LINES)).toBe(
    "killed by the kernel: host out of memory (the process was using 1024 MiB)",
  );
  expect(findOomKill(createIdentity(4343), LINES)).toBe(
    "killed by the kernel: cgroup memory limit reached (the process was using 50 MiB)",
  );
  expect(findOomKill(createIdentity(42), LINES)).toBeNull();
});

it("ignores an earlier OOM kill of a process with the same PID", () => {
  expect(findOomKill(createIdentity(4242, 800), LINES)).toContain("killed by the kernel");
  expect(findOomKill(createIdentity(4242, 1_000), LINES)).toBeNull();
});

it("does not fail on the real kernel log, even if it is unreadable", () => {
  expect(findOomKill(createIdentity(-1))).toBeNull();
});
