import type { Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { NodeId } from "../../topology/model.ts";
import type { Failover } from "./failovers.ts";
import { totalMs, writeGaps, outages, type Gap } from "./gaps.ts";
import { lanes, stops, type Stretch, type Span } from "./lanes.ts";

/** The summary of a month, as far as the history tells. */
export interface Month {
  cluster: string;
  /** `2026-12` */
  month: string;
  span: Span;
  /** Of the month: from where the history begins, until now. */
  known: Span;
  /** In which share of that time clients could write, 0 to 1, without times in which the cluster was stopped by name; null: it never ran. */
  availability: number | null;
  gaps: Gap[];
  /** Stopped by name: ms. */
  stoppedMs: number;
  failovers: Failover[];
  drills: { time: number; what: string; ok: boolean }[];
  backups: { made: number; good: number };
  /** Times that a failover dropped writes. */
  lostWrites: number;
  roles: ReadonlyMap<NodeId, readonly Stretch[]>;
}

/** Of `2026-12`, in local time; null for what is no month. */
export function monthSpan(month: string): Span | null {
  const [, year, number] = /^(\d{4})-(0[1-9]|1[0-2])$/.exec(month) ?? [];
  if (year === undefined) return null;
  const from = new Date(Number(year), Number(number) - 1, 1);
  return { fromMs: from.getTime(), toMs: new Date(from.getFullYear(), from.getMonth() + 1, 1).getTime() };
}

/** The month of a moment (wall clock ms), as `monthSpan` reads it. */
export function monthOf(time: number): string {
  const at = new Date(time);
  return `${at.getFullYear()}-${String(at.getMonth() + 1).padStart(2, "0")}`;
}

/** @param span of the month */
export function judgeMonth(
  snapshot: Snapshot,
  history: readonly HistoryEvent[],
  failovers: readonly Failover[],
  span: Span,
): Month {
  const now = snapshot.observedAt;
  const begins = Math.min(now, ...history.map(({ time }) => time));
  const known = { fromMs: Math.max(span.fromMs, begins), toMs: Math.min(span.toMs, now) };
  const within = <T extends Span>(all: readonly T[]) => all.flatMap((each) => clipped(each, known) ?? []);
  const own = history.filter(({ time }) => time >= span.fromMs && time < span.toMs);
  const off = stops(history, now);
  const all = lanes(snapshot, history, known.fromMs);
  const gaps = within(
    writeGaps(all, failovers, off, outages(history, snapshot.steward.running ? now : null)),
  );
  const stoppedMs = totalMs(within(off));
  const ranMs = known.toMs - known.fromMs - stoppedMs;
  const backups = own.filter(({ kind, cause }) => kind === "backup" && cause?.startsWith("dump-") === true);
  return {
    cluster: snapshot.cluster,
    month: monthOf(span.fromMs),
    span,
    known,
    availability: ranMs > 0 ? Math.max(0, 1 - totalMs(gaps) / ranMs) : null,
    gaps,
    stoppedMs,
    failovers: failovers.filter(({ time }) => time >= span.fromMs && time < span.toMs),
    drills: own.flatMap(({ kind, time, cause = "" }) =>
      kind === "drill" ? [{ time, what: cause, ok: cause.includes(": passed") }] : [],
    ),
    backups: {
      made: backups.length,
      good: backups.filter(({ cause }) => cause?.includes(", verified")).length,
    },
    // The event for writes that were put back has no epoch of its own.
    lostWrites: own.filter(({ kind, epoch }) => kind === "lost-writes" && epoch !== undefined).length,
    roles: new Map([...all].map(([node, stretches]) => [node, within(stretches)])),
  };
}

function clipped<T extends Span>(each: T, { fromMs, toMs }: Span): T | null {
  const part = { ...each, fromMs: Math.max(each.fromMs, fromMs), toMs: Math.min(each.toMs, toMs) };
  return part.toMs > part.fromMs ? part : null;
}

/** `99.998 %`: rounded down, since nobody may take a month with a gap for one without. */
export function percentOf(availability: number): string {
  return `${(Math.floor(availability * 100_000) / 1_000).toFixed(3).replace(/\.?0+$/, "")} %`;
}

/** `vedette report --json`, as docs/json-output.md has it. */
export function monthJson(month: Month) {
  const { cluster, known, availability, gaps, stoppedMs, failovers, drills, backups, lostWrites } = month;
  const iso = (time: number) => new Date(time).toISOString();
  return {
    schema: 1,
    cluster,
    month: month.month,
    from: iso(known.fromMs),
    until: iso(Math.max(known.fromMs, known.toMs)),
    availability,
    withoutWritesMs: totalMs(gaps),
    stoppedMs,
    gaps: gaps.map(({ fromMs, toMs, why }) => ({ from: iso(fromMs), until: iso(toMs), why })),
    failovers: failovers.filter(({ kind }) => kind === "failover").length,
    switchovers: failovers.filter(({ kind }) => kind === "switchover").length,
    lostWrites,
    drills: drills.map(({ time, ...drill }) => ({ time: iso(time), ...drill })),
    backups,
  };
}
