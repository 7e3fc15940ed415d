import prettyMs from "pretty-ms";
import type { NodeId } from "../../config/topology.ts";
import type { ReconstructedFailover } from "./failover-history.ts";
import { isCommandCompletion, type StatePeriod, type TimeSpan } from "./role-timeline.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { isMasterChange } from "./failover-correlation.ts";

/** A period in which clients could not write, according to the history. Times are Unix timestamps in ms. */
export interface WriteGap extends TimeSpan {
  reason: string;
}

/**
 * Allowance for the supervisor's delay in recording a new master or the recovery of writes, which it must
 * observe first.
 */
const RECORDING_DELAY_MS = 5_000;

/** Returns true if two spans are close enough to be the same outage, recorded by two sources. */
function isNear(first: TimeSpan, second: TimeSpan): boolean {
  return first.fromMs <= second.toMs + RECORDING_DELAY_MS && second.fromMs <= first.toMs + RECORDING_DELAY_MS;
}

/**
 * Returns the periods in which the supervisor saw writes being rejected or timing out. An outage without a
 * recorded end is dropped, because the supervisor that saw it start has exited.
 *
 * @param now the current time if a supervisor is still running, otherwise null; an ongoing outage extends to
 *   this time
 */
export function findObservedOutages(history: readonly HistoryEvent[], now: number | null): WriteGap[] {
  const gaps: WriteGap[] = [];
  let openOutage: HistoryEvent | null = null;
  const closeOutage = (toMs: number) => {
    if (openOutage !== null && toMs > openOutage.time)
      gaps.push({ fromMs: openOutage.time, toMs, reason: openOutage.cause ?? "" });
    openOutage = null;
  };
  // Use file order, not time order, so that a clock that was set back cannot leave an outage open.
  for (const event of history) {
    if (event.kind === "writes-stopped") openOutage = event;
    else if (event.kind === "writes-resumed" || isCommandCompletion(event, "down")) closeOutage(event.time);
  }
  if (now !== null) closeOutage(now);
  return gaps;
}

/**
 * Removes the outage entries that coincide with a failover or switchover, whose own entry is more
 * informative.
 */
export function omitFailoverOutages(history: readonly HistoryEvent[]): HistoryEvent[] {
  const masterChanges = history.filter(isMasterChange).map(({ time }) => ({ fromMs: time, toMs: time }));
  const coveredOutages = findObservedOutages(history, null).filter((gap) =>
    masterChanges.some((change) => isNear(gap, change)),
  );
  const times = new Set(coveredOutages.flatMap(({ fromMs, toMs }) => [fromMs, toMs]));
  return history.filter(({ kind, time }) => !(kind.startsWith("writes-") && times.has(time)));
}

/**
 * Returns the periods in which no master accepted writes, oldest first and without duplicates.
 *
 * A failover contributes its measured write gap or, failing that, the time from its milestones. A master that
 * was down and recovered without a failover is found in the role timelines. A master that hung or rejected
 * writes is found in the supervisor's observations.
 *
 * @param roles the role timeline of each node; all timelines start at the same time
 * @param shutdowns periods in which the cluster was stopped on purpose, which do not count as gaps
 * @param observed the outages that the supervisor observed
 */
export function computeWriteGaps(
  roles: ReadonlyMap<NodeId, readonly StatePeriod[]>,
  failovers: readonly ReconstructedFailover[],
  shutdowns: readonly TimeSpan[],
  observed: readonly WriteGap[],
): WriteGap[] {
  const periods = [...roles.values()].flat();
  const from = Math.min(...periods.map(({ fromMs }) => fromMs));
  const to = Math.max(...periods.map(({ toMs }) => toMs));
  const failoverGaps = failovers.flatMap((each) => toWriteGap(each) ?? []).filter(({ toMs }) => toMs > from);
  const covered = [...periods.filter(({ state }) => state === "master"), ...shutdowns];
  const masterDownGaps = findUncoveredSpans(covered, from, to).flatMap((gap): WriteGap[] => {
    const master = findMasterEndingAt(roles, gap.fromMs);
    return master === null ? [] : [{ ...gap, reason: `${master} was down` }];
  });
  const otherGaps = mergeOverlappingGaps([...masterDownGaps, ...observed.filter(({ toMs }) => toMs > from)]);
  const extendedGaps = failoverGaps.map((failoverGap) => {
    // Extend the gap: a supervisor that waited for the failover saw the outage from when the old master
    // failed, and the new master may also have rejected writes.
    const nearby = otherGaps.filter((each) => isNear(each, failoverGap));
    const endingLater = observed.filter(
      (each) => isNear(each, failoverGap) && !isNear({ ...each, fromMs: each.toMs }, failoverGap),
    );
    return {
      ...failoverGap,
      fromMs: Math.min(failoverGap.fromMs, ...nearby.map((each) => each.fromMs)),
      toMs: Math.max(failoverGap.toMs, ...endingLater.map((each) => each.toMs)),
    };
  });
  return mergeOverlappingGaps([
    ...extendedGaps,
    ...otherGaps.filter((each) => !failoverGaps.some((failoverGap) => isNear(each, failoverGap))),
  ]);
}

/** Merges overlapping gaps. A merged gap keeps the reason of the earliest one. */
function mergeOverlappingGaps(gaps: readonly WriteGap[]): WriteGap[] {
  return gaps
    .toSorted((a, b) => a.fromMs - b.fromMs)
    .reduce<WriteGap[]>((merged, gap) => {
      const last = merged.at(-1);
      if (last === undefined || gap.fromMs > last.toMs) return [...merged, gap];
      return [...merged.slice(0, -1), { ...last, toMs: Math.max(last.toMs, gap.toMs) }];
    }, []);
}

/** Returns how long clients could not write during a failover, in ms, or null if it is unknown. */
export function getFailoverWriteGapMs({ writeGapMs, durationsMs }: ReconstructedFailover): number | null {
  return writeGapMs ?? durationsMs.firstWrite ?? durationsMs.switched ?? durationsMs.promoted;
}

function toWriteGap(failover: ReconstructedFailover): WriteGap | null {
  const { kind, time, from, to } = failover;
  const ms = getFailoverWriteGapMs(failover);
  return ms === null
    ? null
    : { fromMs: time, toMs: time + ms, reason: `${kind} from ${from ?? "?"} to ${to ?? "?"}` };
}

/** Returns the parts of the range from `from` to `to` that none of the given spans covers. */
function findUncoveredSpans(spans: readonly TimeSpan[], from: number, to: number): TimeSpan[] {
  const gaps = [];
  let cursor = from;
  for (const { fromMs, toMs } of spans.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (fromMs > cursor) gaps.push({ fromMs: cursor, toMs: fromMs });
    cursor = Math.max(cursor, toMs);
  }
  if (cursor < to) gaps.push({ fromMs: cursor, toMs: to });
  return gaps;
}

function findMasterEndingAt(roles: ReadonlyMap<NodeId, readonly StatePeriod[]>, time: number): NodeId | null {
  const isMatch = ({ state, toMs }: StatePeriod) => state === "master" && toMs === time;
  return [...roles].find(([, periods]) => periods.some(isMatch))?.[0] ?? null;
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

/** Returns the total duration of the spans, in ms. */
export function sumSpanDurations(spans: readonly TimeSpan[]): number {
  return spans.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
}

/**
 * Formats the duration of a span, such as `256ms`, `1.5s` or `2m 3s`. Durations of a second or more are
 * rounded to 100 ms.
 */
export function formatSpanDuration({ fromMs, toMs }: TimeSpan): string {
  const ms = toMs - fromMs;
  return prettyMs(ms < 1_000 ? Math.round(ms) : Math.round(ms / 100) * 100);
}
