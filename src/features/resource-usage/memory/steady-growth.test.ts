import { expect, it } from "vitest";
import { measureSteadyGrowth } from "./steady-growth.ts";

const sample = (minutes: number, getBytes: (second: number) => number) =>
  Array.from({ length: minutes * 12 + 1 }, (_, index) => ({ at: index * 5_000, bytes: getBytes(index * 5) }));

it("measures fast growth after a minute", () => {
  expect(
    measureSteadyGrowth(
      sample(1, (second) => 1e6 * second),
      200e6,
    ),
  ).toBeCloseTo(1e6);
});

it("measures slow growth with noise after an hour, but not after five minutes", () => {
  const getBytes = (second: number) => 1e4 * second + 1e6 * Math.sin(second);
  expect((measureSteadyGrowth(sample(60, getBytes), 100e6) ?? 0) / 1e4).toBeCloseTo(1, 0);
  expect(measureSteadyGrowth(sample(5, getBytes), 100e6)).toBeNull();
});

it.each([
  ["constant usage", () => 1e8],
  ["one import", (second: number) => (second > 3_590 ? 1e8 : 0)],
  ["growth that has stopped", (second: number) => 1e5 * Math.min(second, 2_700)],
  ["a queue that fills and drains", (second: number) => 2e6 * (second % 40)],
  ["growth that needs more than four hours", (second: number) => 1e3 * second],
])("reports nothing for %s", (_, getBytes) => {
  expect(measureSteadyGrowth(sample(60, getBytes), 50e6)).toBeNull();
});
