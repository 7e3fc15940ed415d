import { describe, expect, it } from "vitest";
import { inferTimeZoneShiftMs } from "./logs.ts";

const HOUR_MS = 3_600_000;
const LAST_LINE_AT = new Date(2026, 10, 23, 12).getTime();

describe("the clock of a log", () => {
  it.each([
    ["is ours", 3, 0],
    ["is ours, also of a line of the start script, which has whole seconds", 990, 0],
    ["is an hour behind", HOUR_MS + 5, HOUR_MS],
    ["is 5 h 45 min ahead", -5.75 * HOUR_MS + 1, -5.75 * HOUR_MS],
    ["says nothing when the file was written at another time (copied)", HOUR_MS + 120_000, 0],
    ["says nothing beyond what time zones can be apart", 48 * HOUR_MS, 0],
  ])("%s", (_, differenceMs, shift) =>
    expect(inferTimeZoneShiftMs(LAST_LINE_AT, LAST_LINE_AT + differenceMs)).toBe(shift),
  );

  it("is ours where it has no line with a time", () =>
    expect(inferTimeZoneShiftMs(null, LAST_LINE_AT)).toBe(0));
});
