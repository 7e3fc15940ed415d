import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { systemClock } from "../base/clock.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../engine/supervisor-task.ts";
import { SupervisorMetrics } from "../features/monitoring/supervisor-metrics.ts";
import { SupervisorTaskRunner } from "./task-runner.ts";

const { snapshot } = buildDefaultCluster();
const TIMEOUT_LINE = "task a exceeded its timeout of 5 s; it will not run again until this run ends";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Creates a runner for tasks named a and b, each with a timeout of 5 s. */
function setUpRunner(...tasks: Omit<SupervisorTask, "name" | "timeoutMs">[]) {
  const lines: string[] = [];
  const metrics = new SupervisorMetrics("1.0.0", "local");
  const runner = new SupervisorTaskRunner(
    { clock: { ...systemClock, monotonic: () => Date.now() }, report: (line) => lines.push(line) },
    tasks.map((task, index) => ({ name: "ab".charAt(index), timeoutMs: 5_000, ...task })),
    metrics,
  );
  let epoch = 0;
  /** Makes one observation per second, with consecutive epochs. */
  const observeFor = async (seconds: number) => {
    for (let i = 0; i < seconds; i += 1) {
      runner.onSnapshot({ ...snapshot, epoch: (epoch += 1) });
      await vi.advanceTimersByTimeAsync(1_000);
    }
  };
  const readMetric = async (name: string) =>
    new RegExp(`^vedette_supervisor_task_${name}\\{task="a"\\} (.*)$`, "m").exec(
      await metrics.registry.metrics(),
    )?.[1];
  return { runner, lines, observeFor, readMetric };
}

const hang = () => new Promise<void>(() => {});
/** Resolves after `ms` on the fake clock. */
const workFor = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
const rejectOnAbort: SupervisorTask["run"] = (_, signal) =>
  new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason)));

it("keeps running other tasks while one hangs, and never starts the hung task again", async () => {
  const [hung, healthy] = [vi.fn(hang), vi.fn(async () => {})];
  const { lines, observeFor, readMetric } = setUpRunner({ run: hung }, { run: healthy });
  await observeFor(20);
  expect(hung).toHaveBeenCalledTimes(1);
  expect(healthy).toHaveBeenCalledTimes(20);
  expect(lines).toEqual([TIMEOUT_LINE]);
  expect(await readMetric("timeouts_total")).toBe("1");
});

it("skips runs while one is in progress, but passes every observation to observe in order", async () => {
  const calls: string[] = [];
  const { observeFor, readMetric } = setUpRunner({
    observe: ({ epoch }) => void calls.push(`observe ${epoch}`),
    run: ({ epoch }) => (calls.push(`run ${epoch}`), workFor(2_500)),
  });
  await observeFor(4);
  expect(calls).toEqual(["observe 1", "run 1", "observe 2", "observe 3", "observe 4", "run 4"]);
  expect(await readMetric("duration_seconds_sum")).toBe("2.5");
});

it("aborts the signal at the timeout, and runs the task again once the run has ended", async () => {
  const run = vi.fn(rejectOnAbort);
  const { lines, observeFor, readMetric } = setUpRunner({ run });
  await observeFor(4);
  expect(lines).toEqual([]);
  await observeFor(2);
  expect(run.mock.calls.map(([, signal]) => signal.aborted)).toEqual([true, false]);
  expect(lines).toEqual([TIMEOUT_LINE]);
  expect([await readMetric("timeouts_total"), await readMetric("failures_total")]).toEqual(["1", "0"]);
});

it("counts every failure but logs a repeated error once in ten minutes, even with successes in between", async () => {
  const { lines, observeFor, readMetric } = setUpRunner({
    run: async ({ epoch }) => {
      if (epoch! % 2 === 1) throw new Error("disk full");
    },
  });
  await observeFor(600);
  expect(lines).toEqual(["task a failed: disk full"]);
  expect(await readMetric("failures_total")).toBe("300");
  await observeFor(1);
  expect(lines).toHaveLength(2);
});

it.each(["observe", "run", "close"])(
  "continues with the next task if %s throws synchronously",
  async (method) => {
    const next = { run: vi.fn(async () => {}), close: vi.fn() };
    const fail = () => {
      throw new Error("bug");
    };
    const { runner, lines, observeFor } = setUpRunner({ run: async () => {}, [method]: fail }, next);
    await observeFor(2);
    runner.stop();
    expect(lines).toEqual(["task a failed: bug"]);
    expect(next.run).toHaveBeenCalledTimes(2);
    expect(next.close).toHaveBeenCalledTimes(1);
  },
);

it("does not start a task again while it still works on one node after failing on another", async () => {
  const run = vi.fn(() =>
    runTaskOnNodesConcurrently(["x", "y"], (id) =>
      id === "x" ? Promise.reject(new Error("refused")) : workFor(2_500),
    ),
  );
  const { lines, observeFor } = setUpRunner({ run });
  await observeFor(3);
  expect(run).toHaveBeenCalledTimes(1);
  expect(lines).toEqual(["task a failed: x: refused"]);
});

it("aborts and closes the tasks on shutdown without waiting, and starts no more runs", async () => {
  const task = { run: vi.fn(rejectOnAbort), close: vi.fn() };
  const { runner, lines, observeFor } = setUpRunner(task, { run: hang });
  await observeFor(1);
  runner.stop();
  expect(task.run.mock.calls[0]?.[1].aborted).toBe(true);
  expect(task.close).toHaveBeenCalledTimes(1);
  await observeFor(10);
  expect(task.run).toHaveBeenCalledTimes(1);
  expect(lines).toEqual([]);
});
