import { expect, it } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createPeriodEvent } from "../../../test/support/fixtures/availability-history.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import {
  buildMonthlyAvailabilityReport,
  formatMonth,
  parseMonthSpan,
  formatAvailability,
  toMonthlyAvailabilityReportJson,
} from "./monthly-report.ts";
import { renderMonthlyAvailabilityReport } from "./monthly-report-page.ts";
import { renderMonthSummary } from "./report-command.ts";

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

it("excludes unknown time, shutdowns and other months from the percentage, and counts failed backups", async () => {
  const at = (hours: number) => month.fromMs + hours * HOUR;
  const history = [
    createEvent(-40, { kind: "drill", ok: true }),
    createPeriodEvent("writes", at(-40), at(1)),
    createPeriodEvent("writes", at(1), at(2), "redis-master was down"),
    createPeriodEvent("writes", at(2), at(3)),
    createPeriodEvent("failover", at(0), at(3), "no replica"),
    createEvent(3, { kind: "operation", operation: "down", ok: true, by: "vedette down" }),
    createEvent(4, { kind: "operation", operation: "up", by: "vedette up" }),
    createEvent(5, { kind: "drill", ok: false, cause: "kill: FAILED, 3 lost" }),
    createEvent(5, { kind: "drill", ok: true, cause: "restore: passed, 0 lost" }),
    createEvent(6, { kind: "backup", backup: { id: "dump-1", bytes: 9, isVerified: true } }),
    createEvent(6, { kind: "backup", backup: { id: "dump-2", bytes: 9, isVerified: false } }),
    createEvent(7, { kind: "backup", cause: "deleted dump-0" }),
    createEvent(8, { kind: "backup-failed" }),
    createPeriodEvent("writes", at(4), at(11)),
  ];
  const currentSnapshot = { ...snapshot, observedAt: month.fromMs + 13 * HOUR };
  const report = buildMonthlyAvailabilityReport(currentSnapshot, history, [], month);
  expect(report).toMatchObject({
    availability: 0.9,
    stoppedMs: HOUR,
    unknownMs: 2 * HOUR,
    withoutFailoverMs: 3 * HOUR,
    backups: { created: 2, verified: 1, failed: 1 },
    drills: [{ ok: false }, { ok: true }],
  });
  expect(report.gaps.map(({ reason }) => reason)).toEqual(["redis-master was down"]);
  expect(toMonthlyAvailabilityReportJson(report).gaps).toMatchObject([
    { from: new Date(at(1)).toISOString(), until: new Date(at(2)).toISOString() },
  ]);
  const page = await renderMonthlyAvailabilityReport(report);
  expect(page).toContain("90 % of the 10h in which writes were monitored");
  expect(page).toMatch(/Time unknown \(not monitored\)<\/td>\s*<td[^>]*>2h</);
  expect(page).toContain("failed scheduled attempts: 1");
  // A month before the start of the history has no availability.
  const before = { fromMs: month.fromMs - 900 * HOUR, toMs: month.fromMs - 200 * HOUR };
  expect(buildMonthlyAvailabilityReport(currentSnapshot, history, [], before).availability).toBeNull();
});

it("shows no ratios for a month without drills and backups", async () => {
  const history = [createPeriodEvent("writes", month.fromMs, month.fromMs + HOUR)];
  const report = buildMonthlyAvailabilityReport(snapshot, history, [], month);
  expect(renderMonthSummary(report)).toMatch(/drills +none\nbackups +none;/);
  expect(await renderMonthlyAvailabilityReport(report)).toMatch(/>0<.*drills run.*>0<.*backups created/s);
});

it("rounds availability down, so that an outage never shows as 100 %", () => {
  expect([1, 0.999999, 0.9995, 0.9].map(formatAvailability)).toEqual([
    "100 %",
    "99.999 %",
    "99.95 %",
    "90 %",
  ]);
});

it("counts a failover with an unknown loss once, however often it was checked", () => {
  const history = [1, 1, 2, null, null].map((epoch) =>
    createEvent(1, { kind: "lost-writes-unknown", epoch }),
  );
  expect(buildMonthlyAvailabilityReport(snapshot, history, [], month).unknownLosses).toBe(4);
});
