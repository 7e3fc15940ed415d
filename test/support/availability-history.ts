import type { RecordedCheck } from "../../src/cluster/recorded-availability.ts";
import type { HistoryEvent } from "../../src/state/history-file.ts";

/** Creates the history event that ends a period (Unix ms). The check has failed if there is a `reason`. */
export function createPeriodEvent(
  check: RecordedCheck,
  fromMs: number,
  toMs: number,
  reason?: string,
): HistoryEvent {
  const periods = [{ check, ok: reason === undefined, fromMs, toMs, reason }];
  return { time: toMs, kind: "availability", periods, by: "supervisor" };
}
