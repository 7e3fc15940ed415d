import prettyMs from "pretty-ms";
import type { LogLineExamined } from "./examination.ts";

/** True when `time` is at most `ms` before `now`. Unknown is never recent. */
export function within(time: number | null, ms: number, now: number): boolean {
  return time !== null && now - time <= ms;
}

/** How many lines of the last `ms` say this. */
export function timesLogged(log: readonly LogLineExamined[], said: RegExp, ms: number, now: number): number {
  return log.filter(({ time, message }) => said.test(message) && within(time, ms, now)).length;
}

/** `5 seconds ago`, `7 hours ago`. */
export function agoOf(time: number, now: number): string {
  return `${spanOf(now - time)} ago`;
}

/** A duration in its largest unit: `3 minutes`. */
export function spanOf(ms: number): string {
  return prettyMs(Math.max(0, Math.round(ms)), { compact: true, verbose: true });
}
