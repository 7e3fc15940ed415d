import { expect, it } from "vitest";
import { listGapIncidents } from "./gap-policy.ts";

const SETTINGS = { archiveIntervalMs: 60_000, archiveRetentionMs: 1_000_000 };

it.each([
  ["a long gap", 76_000, [], 100_000, 1],
  ["the gap of a restart", 75_000, [], 100_000, 0],
  ["a gap that an earlier chain may still close", 76_000, [76_000], 100_000, 0],
  ["a gap before the one that an earlier chain may close", 76_000, [90_000], 100_000, 1],
  ["a gap before the retention period", 76_000, [], 1_076_000, 0],
])("counts %s", (_, until, needed, now, count) => {
  const unfinished = needed.map((neededUntil) => ({ neededUntil }));
  expect(listGapIncidents(SETTINGS, [{ from: 0, until }], unfinished, now)).toHaveLength(count);
});
