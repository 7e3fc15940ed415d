import type { HistoryEvent } from "../../runtimes/history.ts";
import { isMove } from "./failover-sources.ts";
import { isOperation, type Span } from "./lanes.ts";

/** A time in which clients could not write, as far as the history tells. Wall clock ms. */
export interface Gap extends Span {
  why: string;
}

/** The steward notes a new master, and that writes work again, once it has seen it: ms. */
const NOTED_AFTER_MS = 5_000;

/** Whether they are one and the same, of which two have told. */
export function isNear(one: Span, other: Span): boolean {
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
