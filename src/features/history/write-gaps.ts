import prettyMs from "pretty-ms";
import type { AvailabilityPeriod, AvailabilityPeriods } from "./availability-periods.ts";
import { sumSpanDurations, type TimeSpan } from "./time-periods.ts";

/** An uninterrupted period in which clients could not write. Times are Unix timestamps in ms. */
export interface WriteGap extends TimeSpan {
  /** The failing node at the start of the outage. */
  node: string | null;
  /** Why writes failed then, as in `writes.cause` of `vedette status`. */
  cause: string | null;
  reason: string;
}

/** Returns the write outages, oldest first. An outage whose cause changed is one outage with several reasons. */
export function listWriteGaps({ writes }: AvailabilityPeriods): WriteGap[] {
  const gaps: WriteGap[] = [];
  for (const { state, fromMs, toMs, node, cause, reason } of writes) {
    if (state !== "failing") continue;
    const last = gaps.at(-1);
    if (last?.toMs !== fromMs) gaps.push({ fromMs, toMs, node, cause, reason: reason ?? "" });
    else {
      last.toMs = toMs;
      if (reason !== null && !last.reason.includes(reason)) last.reason += `; then ${reason}`;
    }
  }
  return gaps;
}

/** The totals of a time range. Durations are in ms. */
export interface AvailabilityTotals {
  /**
   * The fraction of `monitoredMs` in which the cluster [accepted
   * writes](docs/guides/monitoring.md#history-and-reports). Null if `monitoredMs` is 0.
   */
  availability: number | null;
  /** The covered time, without `unknownMs` and `stoppedMs`. */
  monitoredMs: number;
  /** The total duration of the write outages. */
  withoutWritesMs: number;
  /** How long clients could not discover the master. */
  withoutDiscoveryMs: number;
  /** How long the cluster could not have failed over. */
  withoutFailoverMs: number;
  /** How long it is unknown whether the cluster accepted writes. */
  unknownMs: number;
  /** How long the cluster was stopped on request. */
  stoppedMs: number;
}

/** Adds up the availability periods by state. */
export function sumAvailability({ writes, discovery, failover }: AvailabilityPeriods): AvailabilityTotals {
  const sum = (periods: readonly AvailabilityPeriod[], state: AvailabilityPeriod["state"]) =>
    sumSpanDurations(periods.filter((each) => each.state === state));
  const [okMs, withoutWritesMs] = [sum(writes, "ok"), sum(writes, "failing")];
  const monitoredMs = okMs + withoutWritesMs;
  return {
    availability: monitoredMs === 0 ? null : okMs / monitoredMs,
    monitoredMs,
    withoutWritesMs,
    withoutDiscoveryMs: sum(discovery, "failing"),
    withoutFailoverMs: sum(failover, "failing"),
    unknownMs: sum(writes, "unknown"),
    stoppedMs: sum(writes, "stopped"),
  };
}

/** Returns a label and a formatted duration for each kind of time in which the cluster was not known to be healthy. */
export function describeAvailabilityTotals(totals: AvailabilityTotals): [label: string, duration: string][] {
  // Without a record, "none" would claim that nothing failed.
  const zeroText = totals.monitoredMs === 0 ? "unknown" : "none";
  const format = (ms: number, zero: string) =>
    ms === 0 ? zero : formatSpanDuration({ fromMs: 0, toMs: ms });
  return [
    ["without writes", format(totals.withoutWritesMs, zeroText)],
    ["without discovery", format(totals.withoutDiscoveryMs, zeroText)],
    ["without failover protection", format(totals.withoutFailoverMs, zeroText)],
    ["unknown (not monitored)", format(totals.unknownMs, "none")],
    ["stopped on request", format(totals.stoppedMs, "none")],
  ];
}

/** Replaces the bounds of a time span with ISO 8601 times. */
type SpanJson<Span extends TimeSpan> = { from: string; until: string } & Omit<Span, keyof TimeSpan>;

/** The availability in the outputs of `vedette report` and `vedette history`. */
export interface AvailabilityJson extends SpanJson<TimeSpan>, AvailabilityTotals {
  /** The write outages. */
  gaps: SpanJson<WriteGap>[];
  /** For writes, discovery and failover, the consecutive periods in which the state was the same. */
  periods: Record<"writes" | "discovery" | "failover", SpanJson<AvailabilityPeriod>[]>;
}

/** Converts availability periods to their JSON output form. */
export function toAvailabilityJson(periods: AvailabilityPeriods): AvailabilityJson {
  const convert = <T extends TimeSpan>({ fromMs, toMs, ...fields }: T) => ({
    from: new Date(fromMs).toISOString(),
    until: new Date(toMs).toISOString(),
    ...fields,
  });
  return {
    ...convert(periods.span),
    ...sumAvailability(periods),
    gaps: listWriteGaps(periods).map(convert),
    periods: {
      writes: periods.writes.map(convert),
      discovery: periods.discovery.map(convert),
      failover: periods.failover.map(convert),
    },
  };
}

/** Summarizes write gaps in one sentence. */
export function describeWriteGaps(gaps: readonly WriteGap[]): string {
  const worst = findLongestGap(gaps);
  if (worst === null) return "No write outages were recorded.";
  const { reason } = worst;
  if (gaps.length === 1) return `Clients could not write for ${formatSpanDuration(worst)}: ${reason}.`;
  const total = formatSpanDuration({ fromMs: 0, toMs: sumSpanDurations(gaps) });
  return `Clients could not write for a total of ${total} in ${gaps.length} outages. The longest lasted ${formatSpanDuration(worst)}: ${reason}.`;
}

/** Returns the longest write gap, or null if there is none. */
export function findLongestGap(gaps: readonly WriteGap[]): WriteGap | null {
  return gaps.toSorted((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs))[0] ?? null;
}

/**
 * Formats the duration of a span, such as `256ms`, `1.5s` or `2m 3s`. Durations of a second or more are
 * rounded to 100 ms.
 */
export function formatSpanDuration({ fromMs, toMs }: TimeSpan): string {
  const ms = toMs - fromMs;
  return prettyMs(ms < 1_000 ? Math.round(ms) : Math.round(ms / 100) * 100);
}
