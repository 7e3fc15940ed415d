import prettyMs from "pretty-ms";
import type { NodeId } from "../../topology/model.ts";
import type { Failover } from "./failovers.ts";
import { isOperation, type Stretch, type Span } from "./lanes.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import { isMove } from "./failover-sources.ts";

/** A time in which clients could not write, as far as the history tells. Wall clock ms. */
export interface Gap extends Span {
  why: string;
}

/** The steward notes a new master, and that writes work again, once it has seen it: ms. */
const NOTED_AFTER_MS = 5_000;

/** Whether they are one and the same, of which two have told. */
function isNear(one: Span, other: Span): boolean {
  return one.fromMs <= other.toMs + NOTED_AFTER_MS && other.fromMs <= one.toMs + NOTED_AFTER_MS;
}

/**
 * When the steward saw that writes were refused, or not answered. One that was never seen to end counts for nothing: whoever saw it begin
 * is gone.
 *
 * @param now when somebody watches still: until then one lasts that goes on
 */
export function outages(history: readonly HistoryEvent[], now: number | null): Gap[] {
  const found: Gap[] = [];
  let open: HistoryEvent | null = null;
  const end = (toMs: number) => {
    if (open !== null && toMs > open.time) found.push({ fromMs: open.time, toMs, why: open.cause ?? "" });
    open = null;
  };
  // As they were written down: a clock that was set back must not leave one open.
  for (const event of history) {
    if (event.kind === "writes-stopped") open = event;
    else if (event.kind === "writes-again" || isOperation(event, "down")) end(event.time);
  }
  if (now !== null) end(now);
  return found;
}

/** Without what a failover beside it tells better. */
export function withoutMoves(history: readonly HistoryEvent[]): HistoryEvent[] {
  const moves = history.filter(isMove).map(({ time }) => ({ fromMs: time, toMs: time }));
  const told = outages(history, null).filter((gap) => moves.some((move) => isNear(gap, move)));
  const times = new Set(told.flatMap(({ fromMs, toMs }) => [fromMs, toMs]));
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
export function writeGaps(
  roles: ReadonlyMap<NodeId, readonly Stretch[]>,
  failovers: readonly Failover[],
  off: readonly Span[],
  seen: readonly Gap[],
): Gap[] {
  const all = [...roles.values()].flat();
  const from = Math.min(...all.map(({ fromMs }) => fromMs));
  const to = Math.max(...all.map(({ toMs }) => toMs));
  const moves = failovers.flatMap((each) => gapOf(each) ?? []).filter(({ toMs }) => toMs > from);
  const led = [...all.filter(({ state }) => state === "master"), ...off];
  const silent = between(led, from, to).flatMap((gap): Gap[] => {
    const master = masterBefore(roles, gap.fromMs);
    return master === null ? [] : [{ ...gap, why: `${master} was down` }];
  });
  const others = united([...silent, ...seen.filter(({ toMs }) => toMs > from)]);
  const whole = moves.map((move) => {
    // A steward that waited for a failover saw all of it, from the end of the old master on; and its successor may have refused writes, too.
    const near = others.filter((each) => isNear(each, move));
    const late = seen.filter((each) => isNear(each, move) && !isNear({ ...each, fromMs: each.toMs }, move));
    return {
      ...move,
      fromMs: Math.min(move.fromMs, ...near.map((each) => each.fromMs)),
      toMs: Math.max(move.toMs, ...late.map((each) => each.toMs)),
    };
  });
  return united([...whole, ...others.filter((each) => !moves.some((move) => isNear(each, move)))]);
}

/** Those that overlap as one, with the reason of the first. */
function united(gaps: readonly Gap[]): Gap[] {
  return gaps
    .toSorted((a, b) => a.fromMs - b.fromMs)
    .reduce<Gap[]>((all, each) => {
      const last = all.at(-1);
      if (last === undefined || each.fromMs > last.toMs) return [...all, each];
      return [...all.slice(0, -1), { ...last, toMs: Math.max(last.toMs, each.toMs) }];
    }, []);
}

/** How long clients waited; null where nobody can tell. */
export function gapMs({ writeGapMs, durationsMs }: Failover): number | null {
  return writeGapMs ?? durationsMs.firstWrite ?? durationsMs.switched ?? durationsMs.promoted;
}

function gapOf(failover: Failover): Gap | null {
  const { kind, time, from, to } = failover;
  const ms = gapMs(failover);
  return ms === null
    ? null
    : { fromMs: time, toMs: time + ms, why: `${kind} from ${from ?? "?"} to ${to ?? "?"}` };
}

/** The spans that no stretch covers. */
function between(stretches: readonly Span[], from: number, to: number): Span[] {
  const gaps = [];
  let at = from;
  for (const { fromMs, toMs } of stretches.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (fromMs > at) gaps.push({ fromMs: at, toMs: fromMs });
    at = Math.max(at, toMs);
  }
  if (at < to) gaps.push({ fromMs: at, toMs: to });
  return gaps;
}

function masterBefore(roles: ReadonlyMap<NodeId, readonly Stretch[]>, ms: number): NodeId | null {
  const isIt = ({ state, toMs }: Stretch) => state === "master" && toMs === ms;
  return [...roles].find(([, own]) => own.some(isIt))?.[0] ?? null;
}

/** All of them in a sentence. */
export function gapsInWords(gaps: readonly Gap[]): string {
  const worst = longest(gaps);
  if (worst === null) return "Clients could always write.";
  const { why } = worst;
  if (gaps.length === 1) return `Clients could not write for ${lengthInWords(worst)}: ${why}.`;
  const all = lengthInWords({ fromMs: 0, toMs: totalMs(gaps) });
  return `Clients could not write for ${all} in all, ${gaps.length} times; for ${lengthInWords(worst)} at most: ${why}.`;
}

export function longest(gaps: readonly Gap[]): Gap | null {
  return gaps.toSorted((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs))[0] ?? null;
}

export function totalMs(spans: readonly Span[]): number {
  return spans.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
}

/** As exact as it is worth to be: `256ms`, `1.5s`, `2m 3s`. */
export function lengthInWords({ fromMs, toMs }: Span): string {
  const ms = toMs - fromMs;
  return prettyMs(ms < 1_000 ? Math.round(ms) : Math.round(ms / 100) * 100);
}
