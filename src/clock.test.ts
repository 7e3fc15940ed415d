import { expect, it } from "vitest";
import { until, type Clock } from "./clock.ts";

/** A clock on which a sleep takes no time of ours. */
function quickClock(): Clock {
  let now = 0;
  return { now: () => now, monotonic: () => now, sleep: async (ms) => void (now += ms) };
}

it("gives up at the deadline, or at once when it is told to", async () => {
  const clock = quickClock();
  expect(await until(async () => false, { deadlineMs: 100, everyMs: 30, clock })).toBeNull();
  expect(clock.monotonic()).toBe(100);
  const options = { deadlineMs: 100, clock, signal: AbortSignal.abort() };
  expect(await until(async () => false, options)).toBeNull();
  expect(clock.monotonic()).toBe(100);
});

it("waits on while something comes further", async () => {
  const clock = quickClock();
  const done = () => Math.min(clock.monotonic(), 350);
  const progress = async () => done();
  expect(await until(async () => false, { deadlineMs: 100, everyMs: 30, clock, progress })).toBeNull();
  expect(clock.monotonic()).toBe(460);
  const whole = async () => clock.monotonic() >= 800 && "whole";
  const counts = () => clock.monotonic();
  expect(await until(whole, { deadlineMs: 100, everyMs: 30, clock, progress: counts })).toBe("whole");
});

it.each([
  [5, 100],
  [50, 200],
  [1_000, 300],
])("after an answer that took %i ms it rests for %i", async (tookMs, restMs) => {
  const clock = quickClock();
  const asked: number[] = [];
  const slow = async () => {
    await clock.sleep(tookMs);
    return asked.push(clock.monotonic()) === 2;
  };
  await until(slow, { deadlineMs: 10_000, everyMs: 100, slowestMs: 300, clock });
  expect(asked).toEqual([tookMs, tookMs + restMs + tookMs]);
});
