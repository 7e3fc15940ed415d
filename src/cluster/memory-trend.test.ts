import { expect, it } from "vitest";
import { estimateMsUntilMemoryFull } from "./memory-trend.ts";

const MINUTE = 60_000;
const sampleOneHour = (getUsage: (minute: number) => number) =>
  Array.from({ length: 61 }, (_, minute) => [minute * MINUTE, getUsage(minute)] as const);

it("forecasts when memory will be full if usage grows steadily", () => {
  expect(estimateMsUntilMemoryFull(sampleOneHour((minute) => 0.4 + minute / 1_000))).toBeCloseTo(
    540 * MINUTE,
    -3,
  );
  const noisy = sampleOneHour((minute) => 0.4 + minute / 1_000 + (minute % 2) / 200);
  expect((estimateMsUntilMemoryFull(noisy) ?? 0) / MINUTE).toBeCloseTo(540, -2);
  expect(estimateMsUntilMemoryFull(sampleOneHour(() => 1))).toBeNull(); // already full and not growing
});

it("returns null when usage falls, fluctuates, barely grows or has too few samples", () => {
  expect(estimateMsUntilMemoryFull(sampleOneHour((minute) => 0.9 - minute / 1_000))).toBeNull();
  expect(
    estimateMsUntilMemoryFull(sampleOneHour((minute) => 0.5 + Math.sin(minute) / 4 + minute / 10_000)),
  ).toBeNull();
  expect(estimateMsUntilMemoryFull(sampleOneHour((minute) => 0.4 + minute / 1_000).slice(0, 5))).toBeNull();
  expect(estimateMsUntilMemoryFull(sampleOneHour((minute) => 0.4 + minute / 1e9))).toBeNull();
  expect(estimateMsUntilMemoryFull([])).toBeNull();
});
