import type { Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { NodeId } from "../../topology/model.ts";
import type { FailoverRecord } from "./failovers.ts";
import { sumSpanDurations, computeWriteGaps, findObservedOutages, type WriteGap } from "./gaps.ts";
import { buildRoleTimelines, findShutdownPeriods, type StatePeriod, type TimeSpan } from "./lanes.ts";

/** The summary of a month, as far as the history tells. */
export interface MonthlyReport {
  cluster: string;
  /** `2026-12` */
  month: string;
  span: TimeSpan;
  /** Of the month: from where the history begins, until now. */
  coveredSpan: TimeSpan;
  /** In which share of that time clients could write, 0 to 1, without times in which the cluster was stopped by name; null: it never ran. */
  availability: number | null;
  gaps: WriteGap[];
  /** Stopped by name: ms. */
  stoppedMs: number;
  failovers: FailoverRecord[];
  drills: { time: number; what: string; ok: boolean }[];
  backups: { made: number; good: number };
  /** Times that a failover dropped writes. */
  lostWrites: number;
  roles: ReadonlyMap<NodeId, readonly StatePeriod[]>;
}

/** Of `2026-12`, in local time; null for what is no month. */
export function parseMonthSpan(month: string): TimeSpan | null {
  const [, year, monthNumber] = /^(\d{4})-(0[1-9]|1[0-2])$/.exec(month) ?? [];
  if (year === undefined) return null;
  const from = new Date(Number(year), Number(monthNumber) - 1, 1);
  return { fromMs: from.getTime(), toMs: new Date(from.getFullYear(), from.getMonth() + 1, 1).getTime() };
}

/** The month of a moment (wall clock ms), as `monthSpan` reads it. */
export function formatMonth(time: number): string {
  const date = new Date(time);
  return `${date.getFullYear()}-${String(date.getMonth() + 1).padStart(2, "0")}`;
}

/** @param span of the month */
export function buildMonthlyReport(
  snapshot: Snapshot,
  history: readonly HistoryEvent[],
  failovers: readonly FailoverRecord[],
  span: TimeSpan,
): MonthlyReport {
  const now = snapshot.observedAt;
  const historyStart = Math.min(now, ...history.map(({ time }) => time));
  const coveredSpan = { fromMs: Math.max(span.fromMs, historyStart), toMs: Math.min(span.toMs, now) };
  const clipAll = <T extends TimeSpan>(spans: readonly T[]) =>
    spans.flatMap((each) => clipSpan(each, coveredSpan) ?? []);
  const monthEvents = history.filter(({ time }) => time >= span.fromMs && time < span.toMs);
  const shutdowns = findShutdownPeriods(history, now);
  const timelines = buildRoleTimelines(snapshot, history, coveredSpan.fromMs);
  const gaps = clipAll(
    computeWriteGaps(
      timelines,
      failovers,
      shutdowns,
      findObservedOutages(history, snapshot.steward.running ? now : null),
    ),
  );
  const stoppedMs = sumSpanDurations(clipAll(shutdowns));
  const ranMs = coveredSpan.toMs - coveredSpan.fromMs - stoppedMs;
  const backups = monthEvents.filter(
    ({ kind, cause }) => kind === "backup" && cause?.startsWith("dump-") === true,
  );
  return {
    cluster: snapshot.cluster,
    month: formatMonth(span.fromMs),
    span,
    coveredSpan,
    availability: ranMs > 0 ? Math.max(0, 1 - sumSpanDurations(gaps) / ranMs) : null,
    gaps,
    stoppedMs,
    failovers: failovers.filter(({ time }) => time >= span.fromMs && time < span.toMs),
    drills: monthEvents.flatMap(({ kind, time, cause = "" }) =>
      kind === "drill" ? [{ time, what: cause, ok: cause.includes(": passed") }] : [],
    ),
    backups: {
      made: backups.length,
      good: backups.filter(({ cause }) => cause?.includes(", verified")).length,
    },
    // The event for writes that were put back has no epoch of its own.
    lostWrites: monthEvents.filter(({ kind, epoch }) => kind === "lost-writes" && epoch !== undefined).length,
    roles: new Map([...timelines].map(([node, periods]) => [node, clipAll(periods)])),
  };
}

function clipSpan<T extends TimeSpan>(span: T, { fromMs, toMs }: TimeSpan): T | null {
  const part = { ...span, fromMs: Math.max(span.fromMs, fromMs), toMs: Math.min(span.toMs, toMs) };
  return part.toMs > part.fromMs ? part : null;
}

/** `99.998 %`: rounded down, since nobody may take a month with a gap for one without. */
export function formatAvailability(availability: number): string {
  return `${(Math.floor(availability * 100_000) / 1_000).toFixed(3).replace(/\.?0+$/, "")} %`;
}

/** `vedette report --json`, as docs/json-output.md has it. */
export function toMonthlyReportJson(month: MonthlyReport) {
  const { cluster, coveredSpan, availability, gaps, stoppedMs, failovers, drills, backups, lostWrites } =
    month;
  const toIsoString = (time: number) => new Date(time).toISOString();
  return {
    schema: 1,
    cluster,
    month: month.month,
    from: toIsoString(coveredSpan.fromMs),
    until: toIsoString(Math.max(coveredSpan.fromMs, coveredSpan.toMs)),
    availability,
    withoutWritesMs: sumSpanDurations(gaps),
    stoppedMs,
    gaps: gaps.map(({ fromMs, toMs, reason }) => ({
      from: toIsoString(fromMs),
      until: toIsoString(toMs),
      why: reason,
    })),
    failovers: failovers.filter(({ kind }) => kind === "failover").length,
    switchovers: failovers.filter(({ kind }) => kind === "switchover").length,
    lostWrites,
    drills: drills.map(({ time, ...drill }) => ({ time: toIsoString(time), ...drill })),
    backups,
  };
}
