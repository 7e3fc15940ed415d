import prettyMs from "pretty-ms";
import type { DiagnosticLogLine } from "./examination.ts";

/** True when `time` is at most `ms` before `now`. Unknown is never recent. */
export function isRecent(time: number | null, ms: number, now: number): boolean {
  return time !== null && now - time <= ms;
}

/** How many lines of the last `ms` say this. */
export function countRecentLogLines(
  log: readonly DiagnosticLogLine[],
  pattern: RegExp,
  ms: number,
  now: number,
): number {
  return log.filter(({ time, message }) => pattern.test(message) && isRecent(time, ms, now)).length;
}

/** `5 seconds ago`, `7 hours ago`. */
export function formatTimeAgo(time: number, now: number): string {
  return `${formatCoarseDuration(now - time)} ago`;
}

/** A duration in its largest unit: `3 minutes`. */
export function formatCoarseDuration(ms: number): string {
  return prettyMs(Math.max(0, Math.round(ms)), { compact: true, verbose: true });
}
