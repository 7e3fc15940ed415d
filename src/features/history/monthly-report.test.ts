import { expect, it } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import {
  buildMonthlyAvailabilityReport,
  formatMonth,
  parseMonthSpan,
  formatAvailability,
} from "./monthly-report.ts";

const { snapshot } = buildDefaultCluster();
const month = parseMonthSpan(formatMonth(FIXTURE_NOW)) ?? { fromMs: 0, toMs: 0 };
const HOUR = 3_600_000;
const createEvent = (hoursIntoMonth: number, overrides: Partial<HistoryEvent>): HistoryEvent => ({
  time: month.fromMs + hoursIntoMonth * HOUR,
  kind: "supervisor",
  by: "supervisor",
  ...overrides,
});

it("parses valid months, including December, and rejects other text", () => {
  expect(parseMonthSpan("2026-12")).toEqual({
    fromMs: new Date(2026, 11, 1).getTime(),
    toMs: new Date(2027, 0, 1).getTime(),
  });
  for (const text of ["2026-13", "2026", "12-2026", "2026-1", ""]) expect(parseMonthSpan(text)).toBeNull();
});

it("excludes intentional shutdowns and events of other months from the report", () => {
  const history = [
    createEvent(-40, { kind: "drill", cause: "kill: passed" }),
    createEvent(1, { kind: "node-down", node: "redis-master" }),
    createEvent(2, { kind: "node-up", node: "redis-master" }),
    createEvent(3, { kind: "operation", by: "vedette down" }),
    createEvent(4, { kind: "operation", by: "vedette up" }),
    createEvent(5, { kind: "drill", cause: "kill: FAILED, 3 lost" }),
    createEvent(5, { kind: "drill", cause: "restore: passed, 0 lost" }),
    createEvent(6, { kind: "backup", cause: "dump-1 to /b: 3 keys, 9 bytes, verified" }),
    createEvent(6, { kind: "backup", cause: "dump-2 to /b: 3 keys, 9 bytes, not verified" }),
    createEvent(7, { kind: "backup", cause: "deleted dump-0" }),
  ];
  const currentSnapshot = { ...snapshot, observedAt: month.fromMs + 11 * HOUR };
  const report = buildMonthlyAvailabilityReport(currentSnapshot, history, [], month);
  expect(report).toMatchObject({
    availability: 0.9,
    stoppedMs: HOUR,
    backups: { created: 2, verified: 1 },
    drills: [{ ok: false }, { ok: true }],
  });
  expect(report.gaps.map(({ reason }) => reason)).toEqual(["redis-master was down"]);
  // A month before the start of the history has no availability.
  const before = { fromMs: month.fromMs - 900 * HOUR, toMs: month.fromMs - 200 * HOUR };
  expect(buildMonthlyAvailabilityReport(currentSnapshot, history, [], before).availability).toBeNull();
});

it("rounds availability down, so that an outage never shows as 100 %", () => {
  expect([1, 0.999999, 0.9995, 0.9].map(formatAvailability)).toEqual([
    "100 %",
    "99.999 %",
    "99.95 %",
    "90 %",
  ]);
});
