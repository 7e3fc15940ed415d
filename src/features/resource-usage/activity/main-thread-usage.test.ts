import { expect, it } from "vitest";
import { computeMainThreadUsage, parseActivityCounters } from "./main-thread-usage.ts";

const parse = (seconds: number, ...lines: string[]) =>
  parseActivityCounters(["# Server", "run_id:a", `server_time_usec:${seconds * 1e6}`, ...lines].join("\r\n"));
const measureOneSecond = (...lines: string[]) => computeMainThreadUsage(parse(1), parse(2, ...lines));

it("does not count the commands of a script or a transaction twice", () => {
  const usage = measureOneSecond(
    "cmdstat_get:calls=1000,usec=300000",
    "cmdstat_eval:calls=10,usec=400000",
    "cmdstat_exec:calls=10,usec=500000",
  );
  expect(usage).toMatchObject({ busyFraction: 0.5, unexplainedFraction: 0 });
  expect(usage?.commands[0]).toMatchObject({ name: "EXEC", callsPerSecond: 10, share: 0.5, meanMs: 50 });
});

it("shows the main thread's other time as unexplained, and ignores the I/O threads", () => {
  const lines = ["used_cpu_user:4.0", "used_cpu_user_main_thread:0.75", "cmdstat_get:calls=9,usec=250000"];
  expect(measureOneSecond(...lines)).toMatchObject({ busyFraction: 0.75, unexplainedFraction: 0.5 });
  expect(measureOneSecond(...lines, "used_active_time_main_thread:0.5")).toMatchObject({ busyFraction: 0.5 });
});

it("ignores the CPU time of a Valkey that polls its I/O threads and reports no working time", () => {
  const lines = [
    "io_threaded_reads_processed:20000",
    "used_cpu_user_main_thread:0.99",
    "eventloop_duration_sum:950000",
    "cmdstat_get:calls=20000,usec=30000",
  ];
  expect(measureOneSecond("valkey_version:8.1.3", ...lines)).toMatchObject({ busyFraction: 0.03 });
  expect(measureOneSecond("redis_version:8.8.0", ...lines)).toMatchObject({ busyFraction: 0.99 });
  expect(measureOneSecond("valkey_version:8.1.3", ...lines.slice(1))).toMatchObject({ busyFraction: 0.99 });
});

it("reports nothing across a restart, and no command across a reset of the statistics", () => {
  expect(computeMainThreadUsage({ ...parse(1), runId: "b" }, parse(2))).toBeNull();
  const [before, after] = [parse(1, "cmdstat_get:calls=9,usec=90"), parse(2, "cmdstat_get:calls=1,usec=10")];
  expect(computeMainThreadUsage(before, after)?.commands).toEqual([]);
});
