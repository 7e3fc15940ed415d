import { expect, it } from "vitest";
import { createPeriodEvent } from "../../../test/support/fixtures/availability-history.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { getAvailabilityPeriods, type RecordingStatus } from "./availability-periods.ts";
import { listWriteGaps, sumAvailability } from "./write-gaps.ts";

const NOW = 100_000;
const RUNNING = { running: true, pid: 1, startedAt: 0 };

const getPeriods = (history: HistoryEvent[], status: Partial<RecordingStatus> = {}) =>
  getAvailabilityPeriods({ observedAt: NOW, supervisor: RUNNING, ...status }, history, {
    fromMs: 0,
    toMs: NOW,
  });
/** Formats the write periods as `ok 0-10`, with times in seconds. */
const describeWrites = (history: HistoryEvent[], status?: Partial<RecordingStatus>) =>
  getPeriods(history, status).writes.map(
    ({ state, fromMs, toMs }) => `${state} ${fromMs / 1000}-${toMs / 1000}`,
  );
const writes = (from: number, to: number, reason?: string) =>
  createPeriodEvent("writes", from * 1000, to * 1000, reason);
const operation = (name: string, from: number, to: number, result = "done"): HistoryEvent => ({
  time: to * 1000,
  kind: "operation",
  operation: name,
  ok: result === "done",
  durationsMs: { total: (to - from) * 1000 },
  by: `vedette ${name}`,
});
const heartbeatAt = (at: number) => ({
  at,
  periods: [{ check: "writes", ok: true, fromMs: 0, toMs: at } as const],
});

it("ends at a recent heartbeat, and reports the time after a stale one as unknown", () => {
  const availabilityHeartbeat = heartbeatAt(96_000);
  expect(describeWrites([], { availabilityHeartbeat })).toEqual(["ok 0-96"]);
  const killed = { running: false, pid: null, startedAt: null };
  expect(describeWrites([], { availabilityHeartbeat, supervisor: killed })).toEqual([
    "ok 0-96",
    "unknown 96-100",
  ]);
  const frozen = { availabilityHeartbeat: heartbeatAt(80_000) };
  expect(describeWrites([], frozen)).toEqual(["ok 0-80", "unknown 80-100"]);
});

it("has no availability if a supervisor never ran", () => {
  expect(sumAvailability(getPeriods([operation("up", 0, 2)]))).toMatchObject({
    availability: null,
    unknownMs: 98_000,
  });
});

it("reports the period of a lost or damaged history line as unknown", () => {
  const damaged = JSON.parse('{"time":20000,"kind":"writes-resumed","by":"supervisor","periods":[null,{}]}');
  expect(describeWrites([writes(0, 10), damaged, writes(20, 100)])).toEqual([
    "ok 0-10",
    "unknown 10-20",
    "ok 20-100",
  ]);
});

it("keeps outages but discards available time that was recorded while the clock was ahead", () => {
  const setBack = { ...writes(60, 90), time: 30_000 };
  expect(describeWrites([writes(0, 50), writes(50, 60, "down"), setBack, writes(30, 70)])).toEqual([
    "ok 0-50",
    "failing 50-60",
    "ok 60-70",
    "unknown 70-100",
  ]);
});

it("counts a switchover's whole pause once, whether or not the probe saw a part of it", () => {
  const switchover: HistoryEvent = {
    time: 51_000,
    kind: "switchover",
    from: "a",
    to: "b",
    requestedAt: 50_010,
    durationsMs: { caughtUp: 10, paused: 200, propagated: 150 },
    by: "vedette switchover",
  };
  expect(listWriteGaps(getPeriods([writes(0, 100), switchover]))).toMatchObject([
    { fromMs: 50_000, toMs: 50_200, reason: "switchover from a to b" },
  ]);
  const probed = [writes(0, 50.1), writes(50.1, 50.3, "read-only"), switchover, writes(50.3, 100)];
  expect(listWriteGaps(getPeriods(probed))).toMatchObject([
    { fromMs: 50_000, toMs: 50_300, reason: "switchover from a to b; then read-only" },
  ]);
});

it("omits the first start, and reports a shutdown as stopped until the first write, but not a failed shutdown", () => {
  const history = [
    writes(1, 2, "starting"),
    operation("up", 0, 3),
    writes(2, 20),
    operation("down", 20, 21),
    writes(41, 42, "starting"),
    operation("up", 40, 45),
    writes(42, 60),
    operation("down", 60, 61, "could not stop redis-master"),
  ];
  expect(describeWrites(history)).toEqual(["ok 2-20", "stopped 20-42", "ok 42-60", "unknown 60-100"]);
});

it("counts a restore as one outage, although the supervisor was stopped for most of it", () => {
  const started: HistoryEvent = {
    time: 30_000,
    kind: "restore-started",
    cause: "restoring",
    by: "vedette restore",
  };
  const history = [writes(0, 30), started, writes(38, 40, "loading"), writes(40, 100)];
  expect(listWriteGaps(getPeriods(history))).toMatchObject([
    { fromMs: 30_000, toMs: 40_000, reason: "restoring; then loading" },
  ]);
});
