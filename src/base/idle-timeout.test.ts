import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { IdleTimeout } from "./idle-timeout.ts";

let idleMs: number;

beforeEach(() => {
  idleMs = 0;
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  vi.spyOn(performance, "eventLoopUtilization").mockImplementation(() => ({
    idle: idleMs,
    active: 0,
    utilization: 0,
  }));
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function passIdleTime(ms: number): void {
  idleMs += ms;
  vi.advanceTimersByTime(ms);
}

it("does not count the time in which the process is busy", () => {
  const { signal } = new IdleTimeout(1_000);
  vi.advanceTimersByTime(5_000);
  expect(signal.aborted).toBe(false);
  passIdleTime(1_000);
  expect(signal.aborted).toBe(true);
});

it("counts from the last restart", () => {
  const timeout = new IdleTimeout(1_000);
  passIdleTime(900);
  timeout.restart();
  passIdleTime(100);
  expect(timeout.signal.aborted).toBe(false);
  passIdleTime(900);
  expect(timeout.signal.aborted).toBe(true);
});
