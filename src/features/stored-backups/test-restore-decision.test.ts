import { expect, it } from "vitest";
import { describeStaleArchive, describeStaleBackup } from "./test-restore-decision.ts";

const now = Date.parse("2026-01-31T12:00:00Z");
const [MINUTE, DAY] = [60_000, 86_400_000];

it.each([
  [4 * MINUTE, 10_000, null, false],
  [6 * MINUTE, 10_000, null, true],
  [25 * MINUTE, 10 * MINUTE, null, false],
  [-DAY, 10_000, null, true],
  [2_000, 10_000, now, false],
  [MINUTE, 10_000, now, true],
])(
  "rates an archive of age %i with interval %i and position %s as stale: %s",
  (age, intervalMs, archivedUntil, isStale) => {
    expect(describeStaleArchive(now - age, { now, intervalMs, archivedUntil }) !== null).toBe(isStale);
  },
);

it.each([
  [1.5 * DAY, DAY, false],
  [3 * DAY, DAY, true],
  [6 * DAY, null, false],
  [8 * DAY, null, true],
])("rates a backup of age %i with interval %s as stale: %s", (age, intervalMs, isStale) => {
  expect(describeStaleBackup(now - age, now, intervalMs) !== null).toBe(isStale);
});
