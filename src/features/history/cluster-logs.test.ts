import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { UsageError } from "../../base/errors.ts";
import { inferTimeZoneShiftMs, selectLogs } from "./cluster-logs.ts";

const HOUR_MS = 3_600_000;
const LAST_LINE_AT = new Date(2026, 10, 23, 12).getTime();

describe("log time zone inference", () => {
  it.each([
    ["applies no shift in the local time zone", 3, 0],
    ["applies no shift to a start script line with whole seconds", 990, 0],
    ["detects a zone that is one hour behind", HOUR_MS + 5, HOUR_MS],
    ["detects a zone that is 5 h 45 min ahead", -5.75 * HOUR_MS + 1, -5.75 * HOUR_MS],
    ["ignores a difference that is not a zone offset (copied file)", HOUR_MS + 120_000, 0],
    ["ignores a difference larger than any zone offset", 48 * HOUR_MS, 0],
  ])("%s", (_, differenceMs, shift) =>
    expect(inferTimeZoneShiftMs(LAST_LINE_AT, LAST_LINE_AT + differenceMs)).toBe(shift),
  );

  it("applies no shift if no line has a timestamp", () =>
    expect(inferTimeZoneShiftMs(null, LAST_LINE_AT)).toBe(0));
});

it("rejects an unknown log name as a usage error", () => {
  expect(() => selectLogs(buildDefaultCluster().topology, ["redis-slave-9"])).toThrow(UsageError);
});
