import type { JsonHeader } from "../../base/json-header.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { NodeId } from "../../config/topology.ts";
import type { ReconstructedFailover } from "./failover-history.ts";
import { getAvailabilityPeriods, type AvailabilityPeriods } from "./availability-periods.ts";
import { buildRoleTimelines, type StatePeriod } from "./role-timeline.ts";
import { clipPeriods, type TimeSpan } from "./time-periods.ts";
import {
  formatSpanDuration,
  listWriteGaps,
  sumAvailability,
  toAvailabilityJson,
  type AvailabilityTotals,
  type WriteGap,
  type AvailabilityJson,
} from "./write-gaps.ts";

/** The availability report for one month, based on the history. */
export interface MonthlyAvailabilityReport extends AvailabilityTotals {
  cluster: string;
  /** The month in local time, such as `2026-12`. */
  month: string;
  span: TimeSpan;
  /** The periods in the part of the month that the history covers. */
  periods: AvailabilityPeriods;
  gaps: WriteGap[];
  failovers: ReconstructedFailover[];
  drills: { time: number; summary: string; ok: boolean }[];
  /** `failed` counts the failed attempts of scheduled backups. */
  backups: { created: number; verified: number; failed: number };
  /** Number of failovers that lost writes. */
  lostWrites: number;
  /** Number of failovers for which it is unknown whether they lost writes. */
  unknownLosses: number;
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
  const periods = getAvailabilityPeriods(snapshot, history, span);
  const monthEvents = history.filter(({ time }) => time >= span.fromMs && time < span.toMs);
  const timelines = buildRoleTimelines(snapshot, history, span.fromMs);
  const backups = monthEvents.flatMap(({ backup }) => backup ?? []);
  return {
    cluster: snapshot.cluster,
    month: formatMonth(span.fromMs),
    span,
    periods,
    ...sumAvailability(periods),
    gaps: listWriteGaps(periods),
    failovers: failovers.filter(({ time }) => time >= span.fromMs && time < span.toMs),
    drills: monthEvents.flatMap(({ kind, time, ok = false, cause = "" }) =>
      kind === "drill" ? [{ time, summary: cause, ok }] : [],
    ),
    backups: {
      created: backups.length,
      verified: backups.filter(({ isVerified }) => isVerified).length,
      failed: monthEvents.filter(({ kind }) => kind === "backup-failed").length,
    },
    lostWrites: countLosses(monthEvents),
    unknownLosses: countUnknownLosses(monthEvents),
    roles: new Map([...timelines].map(([node, roles]) => [node, clipPeriods(roles, span)])),
  };
}

/** Counts each config epoch once, because several nodes can lose the same writes. An entry for a replay has no epoch. */
function countLosses(events: readonly HistoryEvent[]): number {
  const losses = events.filter(({ kind, epoch }) => kind === "lost-writes" && epoch !== undefined);
  return new Set(losses.map(({ epoch }) => epoch)).size;
}

/** Counts each failover once. New evidence repeats its check, which can also prove a loss. */
function countUnknownLosses(events: readonly HistoryEvent[]): number {
  const unknown = events.filter(
    ({ kind, epoch }) =>
      kind === "lost-writes-unknown" &&
      !events.some((each) => each.kind === "lost-writes" && each.epoch === epoch),
  );
  // An incident without a failover has no epoch.
  return new Set(unknown.map((event) => event.epoch ?? event)).size;
}

/**
 * Formats availability as a percentage, such as `99.998 %`. Rounds down, so that a month with an outage never
 * shows 100 %.
 */
export function formatAvailability(availability: number): string {
  return `${(Math.floor(availability * 100_000) / 1_000).toFixed(3).replace(/\.?0+$/, "")} %`;
}

/** States the availability and the time of which it is a percentage. */
export function describeAvailability({ availability, monitoredMs }: AvailabilityTotals): string {
  if (availability === null) return "unknown, because the supervisor did not monitor the cluster";
  const duration = formatSpanDuration({ fromMs: 0, toMs: monitoredMs });
  return `${formatAvailability(availability)} of the ${duration} in which writes were monitored`;
}

/** The output of `vedette report --json`. */
export interface MonthlyAvailabilityReportJson
  extends
    JsonHeader,
    AvailabilityJson,
    Pick<MonthlyAvailabilityReport, "month" | "lostWrites" | "unknownLosses" | "backups"> {
  failovers: number;
  switchovers: number;
  drills: (Omit<MonthlyAvailabilityReport["drills"][number], "time"> & { time: string })[];
}

/** Returns the output of `vedette report --json`. */
export function toMonthlyAvailabilityReportJson(
  month: MonthlyAvailabilityReport,
): MonthlyAvailabilityReportJson {
  const { cluster, periods, failovers, drills, backups, lostWrites, unknownLosses } = month;
  const toIsoString = (time: number) => new Date(time).toISOString();
  return {
    schema: 1,
    cluster,
    month: month.month,
    ...toAvailabilityJson(periods),
    failovers: failovers.filter(({ kind }) => kind === "failover").length,
    switchovers: failovers.filter(({ kind }) => kind === "switchover").length,
    lostWrites,
    unknownLosses,
    drills: drills.map(({ time, ...drill }) => ({ time: toIsoString(time), ...drill })),
    backups,
  };
}
