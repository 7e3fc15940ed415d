import { expect, it } from "vitest";
import { getFenceTiming, MIN_FENCE_DOWN_AFTER_MS } from "./fence-timing.ts";

it.each([
  [1000, 100, 1050, 1050],
  [5000, 500, 4250, 5050],
  [60_000, 500, 4250, 60_050],
])(
  "derives the timing from a down-after of %i ms",
  (ms, probeIntervalMs, latestFenceMs, earliestPromotionMs) => {
    expect(getFenceTiming(ms)).toMatchObject({ probeIntervalMs, latestFenceMs, earliestPromotionMs });
  },
);

it("fences before the promotion from the minimum down-after on, and not much below it", () => {
  const isInTime = (ms: number) => getFenceTiming(ms).latestFenceMs <= getFenceTiming(ms).earliestPromotionMs;
  const values = Array.from({ length: 6000 }, (_, index) => MIN_FENCE_DOWN_AFTER_MS + index);
  expect(values.filter((ms) => !isInTime(ms))).toEqual([]);
  expect(isInTime(MIN_FENCE_DOWN_AFTER_MS - 10)).toBe(false);
});
