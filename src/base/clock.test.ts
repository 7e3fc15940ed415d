import { onTestFinished, vi, expect, it } from "vitest";
import { pollUntil, type Clock } from "./clock.ts";
import { SlowdownMeter, watchCpuStarvation } from "./cpu-starvation.ts";

/** Creates a fake clock whose `sleep` advances the time and returns immediately. */
function createFakeClock(): Clock {
  let now = 0;
  return { now: () => now, monotonic: () => now, sleep: async (ms) => void (now += ms) };
}

it("returns null at the timeout, or immediately if the signal is aborted", async () => {
  const clock = createFakeClock();
  expect(await pollUntil(async () => false, { timeoutMs: 100, intervalMs: 30, clock })).toBeNull();
  expect(clock.monotonic()).toBe(100);
  const options = { timeoutMs: 100, clock, signal: AbortSignal.abort() };
  expect(await pollUntil(async () => false, options)).toBeNull();
  expect(clock.monotonic()).toBe(100);
});

it.each([
  [true, 300],
  [false, 100],
])(
  "with stretches: %s, waits %i ms if an overload begins and ends during the wait",
  async (stretches, waitedMs) => {
    const clock = createFakeClock();
    const measure = vi
      .spyOn(SlowdownMeter.prototype, "measure")
      .mockImplementation(() => (clock.monotonic() === 60 ? 12 : 1));
    onTestFinished(() => measure.mockRestore());
    onTestFinished(watchCpuStarvation({ stretchesTimeouts: true }));
    await pollUntil(async () => false, { timeoutMs: 100, stretches, intervalMs: 30, clock });
    expect(clock.monotonic()).toBe(waitedMs);
  },
);

it("restarts the timeout while progress changes", async () => {
  const clock = createFakeClock();
  const getProgress = () => Math.min(clock.monotonic(), 350);
  const progress = async () => getProgress();
  expect(await pollUntil(async () => false, { timeoutMs: 100, intervalMs: 30, clock, progress })).toBeNull();
  expect(clock.monotonic()).toBe(460);
  const isComplete = async () => clock.monotonic() >= 800 && "whole";
  const readElapsed = () => clock.monotonic();
  expect(await pollUntil(isComplete, { timeoutMs: 100, intervalMs: 30, clock, progress: readElapsed })).toBe(
    "whole",
  );
});

it.each([
  [5, 100],
  [50, 200],
  [1_000, 300],
])("backs off after a check that took %i ms by sleeping %i ms", async (durationMs, sleepMs) => {
  const clock = createFakeClock();
  const checkTimes: number[] = [];
  const slowCheck = async () => {
    await clock.sleep(durationMs);
    return checkTimes.push(clock.monotonic()) === 2;
  };
  await pollUntil(slowCheck, { timeoutMs: 10_000, intervalMs: 100, maxIntervalMs: 300, clock });
  expect(checkTimes).toEqual([durationMs, durationMs + sleepMs + durationMs]);
});

it("checks again if one slow check has used up the time without progress", async () => {
  let now = 0;
  const clock = { now: () => now, monotonic: () => now, sleep: async (ms: number) => void (now += ms) };
  const checkSlowly = async () => (now += 20_000) > 20_000;
  expect(await pollUntil(checkSlowly, { timeoutMs: 10_000, clock, progress: () => null })).toBe(true);
});
