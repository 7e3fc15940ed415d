import type { Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { NodeId } from "../../config/topology.ts";
import type { ReconstructedFailover } from "./failover-history.ts";
import { sumSpanDurations, computeWriteGaps, findObservedOutages, type WriteGap } from "./write-gaps.ts";
import { buildRoleTimelines, findShutdownPeriods, type StatePeriod, type TimeSpan } from "./role-timeline.ts";

/** The availability report for one month, based on the history. */
export interface MonthlyAvailabilityReport {
  cluster: string;
  /** The month, such as `2026-12`. */
  month: string;
  span: TimeSpan;
  /**
   * The part of the month that the report covers: not before the first history entry, and not after the
   * current time.
   */
  coveredSpan: TimeSpan;
  /**
   * The fraction of the covered time in which clients could write (0 to 1), excluding intentional shutdowns.
   * Null if the cluster never ran.
   */
  availability: number | null;
  gaps: WriteGap[];
  /** How long the cluster was stopped with `vedette down`, in ms. */
  stoppedMs: number;
  failovers: ReconstructedFailover[];
  drills: { time: number; summary: string; ok: boolean }[];
  backups: { created: number; verified: number };
  /** Number of failovers that lost writes. */
  lostWrites: number;
  roles: ReadonlyMap<NodeId, readonly StatePeriod[]>;
}

/**
 * Returns the time span of a month such as `2026-12`, in local time, or null if the text is not a valid
 * month.
 */
export function parseMonthSpan(month: string): TimeSpan | null {
  const [, year, monthNumber] = /^(\d{4})-(0[1-9]|1[0-2])$/.exec(month) ?? [];
  if (year === undefined) return null;
  const from = new Date(Number(year), Number(monthNumber) - 1, 1);
  return { fromMs: from.getTime(), toMs: new Date(from.getFullYear(), from.getMonth() + 1, 1).getTime() };
}

/** Formats the month of a Unix timestamp (ms) in the form that `parseMonthSpan` accepts. */
export function formatMonth(time: number): string {
  const date = new Date(time);
  return `${date.getFullYear()}-${String(date.getMonth() + 1).padStart(2, "0")}`;
}

/**
 * Builds the availability report for one month from the history.
 * @param span the time span of the month
 */
export function buildMonthlyAvailabilityReport(
  snapshot: Snapshot,
  history: readonly HistoryEvent[],
  failovers: readonly ReconstructedFailover[],
  span: TimeSpan,
): MonthlyAvailabilityReport {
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
      findObservedOutages(history, snapshot.supervisor.running ? now : null),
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
      kind === "drill" ? [{ time, summary: cause, ok: cause.includes(": passed") }] : [],
    ),
    backups: {
      created: backups.length,
      verified: backups.filter(({ cause }) => cause?.includes(", verified")).length,
    },
    // An entry for replayed writes has no epoch, and is not counted.
    lostWrites: monthEvents.filter(({ kind, epoch }) => kind === "lost-writes" && epoch !== undefined).length,
    roles: new Map([...timelines].map(([node, periods]) => [node, clipAll(periods)])),
  };
}

function clipSpan<T extends TimeSpan>(span: T, { fromMs, toMs }: TimeSpan): T | null {
  const part = { ...span, fromMs: Math.max(span.fromMs, fromMs), toMs: Math.min(span.toMs, toMs) };
  return part.toMs > part.fromMs ? part : null;
}

/**
 * Formats availability as a percentage, such as `99.998 %`. Rounds down, so that a month with an outage never
 * shows 100 %.
 */
export function formatAvailability(availability: number): string {
  return `${(Math.floor(availability * 100_000) / 1_000).toFixed(3).replace(/\.?0+$/, "")} %`;
}

/** Returns the output of `vedette report --json`, as specified in docs/reference/json-output.md. */
export function toMonthlyAvailabilityReportJson(month: MonthlyAvailabilityReport) {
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
      reason,
    })),
    failovers: failovers.filter(({ kind }) => kind === "failover").length,
    switchovers: failovers.filter(({ kind }) => kind === "switchover").length,
    lostWrites,
    drills: drills.map(({ time, ...drill }) => ({ time: toIsoString(time), ...drill })),
    backups,
  };
}
