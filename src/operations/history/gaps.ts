import prettyMs from "pretty-ms";
import type { NodeId } from "../../topology/model.ts";
import type { FailoverRecord } from "./failovers.ts";
import { isCommandCompletion, type StatePeriod, type TimeSpan } from "./lanes.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import { isMasterChange } from "./failover-sources.ts";

/** A time in which clients could not write, as far as the history tells. Wall clock ms. */
export interface WriteGap extends TimeSpan {
  reason: string;
}

/** The steward notes a new master, and that writes work again, once it has seen it: ms. */
const RECORDING_DELAY_MS = 5_000;

/** Whether they are one and the same, of which two have told. */
function isNear(first: TimeSpan, second: TimeSpan): boolean {
  return first.fromMs <= second.toMs + RECORDING_DELAY_MS && second.fromMs <= first.toMs + RECORDING_DELAY_MS;
}

/**
 * When the steward saw that writes were refused, or not answered. One that was never seen to end counts for nothing: whoever saw it begin
 * is gone.
 *
 * @param now when somebody watches still: until then one lasts that goes on
 */
export function findObservedOutages(history: readonly HistoryEvent[], now: number | null): WriteGap[] {
  const gaps: WriteGap[] = [];
  let openOutage: HistoryEvent | null = null;
  const closeOutage = (toMs: number) => {
    if (openOutage !== null && toMs > openOutage.time)
      gaps.push({ fromMs: openOutage.time, toMs, reason: openOutage.cause ?? "" });
    openOutage = null;
  };
  // As they were written down: a clock that was set back must not leave one open.
  for (const event of history) {
    if (event.kind === "writes-stopped") openOutage = event;
    else if (event.kind === "writes-again" || isCommandCompletion(event, "down")) closeOutage(event.time);
  }
  if (now !== null) closeOutage(now);
  return gaps;
}

/** Without what a failover beside it tells better. */
export function omitFailoverOutages(history: readonly HistoryEvent[]): HistoryEvent[] {
  const masterChanges = history.filter(isMasterChange).map(({ time }) => ({ fromMs: time, toMs: time }));
  const coveredOutages = findObservedOutages(history, null).filter((gap) =>
    masterChanges.some((change) => isNear(gap, change)),
  );
  const times = new Set(coveredOutages.flatMap(({ fromMs, toMs }) => [fromMs, toMs]));
  return history.filter(({ kind, time }) => !(kind.startsWith("writes-") && times.has(time)));
}

/**
 * When nobody took writes, oldest first, each once. A move of the master tells it to the ms where somebody measured it, else by its steps; of
 * a master that was down and came back by itself the history of nodes does, and of one that hung or refused them the steward.
 *
 * @param roles what each node was, all from the same moment on
 * @param off times in which the cluster was stopped by name, which are no gaps
 * @param seen by the steward
 */
export function computeWriteGaps(
  roles: ReadonlyMap<NodeId, readonly StatePeriod[]>,
  failovers: readonly FailoverRecord[],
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
    // A steward that waited for a failover saw all of it, from the end of the old master on; and its successor may have refused writes, too.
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

/** Those that overlap as one, with the reason of the first. */
function mergeOverlappingGaps(gaps: readonly WriteGap[]): WriteGap[] {
  return gaps
    .toSorted((a, b) => a.fromMs - b.fromMs)
    .reduce<WriteGap[]>((merged, gap) => {
      const last = merged.at(-1);
      if (last === undefined || gap.fromMs > last.toMs) return [...merged, gap];
      return [...merged.slice(0, -1), { ...last, toMs: Math.max(last.toMs, gap.toMs) }];
    }, []);
}

/** How long clients waited; null where nobody can tell. */
export function getFailoverGapMs({ writeGapMs, durationsMs }: FailoverRecord): number | null {
  return writeGapMs ?? durationsMs.firstWrite ?? durationsMs.switched ?? durationsMs.promoted;
}

function toWriteGap(failover: FailoverRecord): WriteGap | null {
  const { kind, time, from, to } = failover;
  const ms = getFailoverGapMs(failover);
  return ms === null
    ? null
    : { fromMs: time, toMs: time + ms, reason: `${kind} from ${from ?? "?"} to ${to ?? "?"}` };
}

/** The spans that no stretch covers. */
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

/** All of them in a sentence. */
export function describeWriteGaps(gaps: readonly WriteGap[]): string {
  const worst = findLongestGap(gaps);
  if (worst === null) return "Clients could always write.";
  const { reason } = worst;
  if (gaps.length === 1) return `Clients could not write for ${formatSpanDuration(worst)}: ${reason}.`;
  const total = formatSpanDuration({ fromMs: 0, toMs: sumSpanDurations(gaps) });
  return `Clients could not write for ${total} in all, ${gaps.length} times; for ${formatSpanDuration(worst)} at most: ${reason}.`;
}

export function findLongestGap(gaps: readonly WriteGap[]): WriteGap | null {
  return gaps.toSorted((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs))[0] ?? null;
}

export function sumSpanDurations(spans: readonly TimeSpan[]): number {
  return spans.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
}

/** As exact as it is worth to be: `256ms`, `1.5s`, `2m 3s`. */
export function formatSpanDuration({ fromMs, toMs }: TimeSpan): string {
  const ms = toMs - fromMs;
  return prettyMs(ms < 1_000 ? Math.round(ms) : Math.round(ms / 100) * 100);
}
