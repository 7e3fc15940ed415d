import { expect, it } from "vitest";
import { SlowdownMeter } from "./cpu-starvation.ts";

/** Measures once per second. Each phase gives its seconds, and the ms per second that the thread runs and waits. */
function measurePhases(...phases: [number, number, number][]): number {
  const times = { runningMs: 0, waitingMs: 0 };
  const meter = new SlowdownMeter(() => ({ ...times }));
  let now = 0;
  for (const [seconds, runningMs, waitingMs] of phases)
    for (let second = 0; second < seconds; second++) {
      times.runningMs += runningMs;
      times.waitingMs += waitingMs;
      meter.measure((now += 1_000));
    }
  return Math.round(meter.measure(now));
}

it("does not count the thread's own work as a slowdown", () => {
  expect(measurePhases([20, 1_000, 0])).toBe(1);
});

it("measures a starved process from its start", () => {
  expect(measurePhases([1, 50, 950])).toBe(11);
});

it("follows the start and the end of an overload within 10 s", () => {
  expect(measurePhases([600, 500, 0], [10, 20, 980])).toBe(40);
  expect(measurePhases([600, 20, 980], [10, 20, 0])).toBe(1);
});

it("discounts the late wake-ups of an idle process", () => {
  expect(measurePhases([20, 0.1, 10])).toBe(3);
});

it("reports no slowdown without scheduler statistics", () => {
  expect(new SlowdownMeter(() => null).measure(0)).toBe(1);
});
