import { expect, it, onTestFinished, vi } from "vitest";
import type { Clock } from "../src/base/clock.ts";
import { SlowdownMeter, stretchTimeout } from "../src/base/cpu-starvation.ts";
import { runAsSupervisor, watchCpuAsCommand } from "./support/runner/cpu-watch.ts";
import { waitFor } from "./support/wait-timeout.ts";

function createFakeClock(): Clock {
  let now = 0;
  return { now: () => now, monotonic: () => now, sleep: async (ms) => void (now += ms) };
}

const waitInVain = (describeState: () => unknown) =>
  waitFor("a new master", async () => false, { timeoutMs: 100, clock: createFakeClock(), describeState });

function pretendStarvation(): void {
  const measure = vi.spyOn(SlowdownMeter.prototype, "measure").mockReturnValue(12);
  onTestFinished(() => measure.mockRestore());
  onTestFinished(watchCpuAsCommand());
}

it("says what it waited for and what it last saw after a timeout", () =>
  expect(waitInVain(async () => ({ master: null }))).rejects.toThrow(
    "after 100 ms waiting for a new master; the last of 3 checks returned false\nLast state: { master: null }",
  ));

it("reports the timeout even if the state cannot be read", () =>
  expect(waitInVain(() => Promise.reject(new Error("no reply")))).rejects.toThrow(
    /waiting for a new master.*\nLast state: unknown \(no reply\)/,
  ));

it("waits longer under CPU starvation", async () => {
  pretendStarvation();
  await expect(waitInVain(() => "")).rejects.toThrow("after 300 ms");
});

it("keeps the supervisor's timeouts under CPU starvation", async () => {
  pretendStarvation();
  expect(await runAsSupervisor(async () => stretchTimeout(100))).toBe(100);
  expect(stretchTimeout(100)).toBe(300);
});
