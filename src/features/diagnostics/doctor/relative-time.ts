import prettyMs from "pretty-ms";
import type { DiagnosticLogLine } from "../../../cluster/status/diagnostic-data.ts";

/** The largest difference between two time zones. A server logs its local time, which may be ahead of this host's. */
const MAX_AHEAD_MS = 26 * 3_600_000;

/** Returns true if `time` is at most `ms` before `now`. Returns false if `time` is null or far in the future. */
export function isRecent(time: number | null, ms: number, now: number): boolean {
  return time !== null && now - time <= ms && time - now <= MAX_AHEAD_MS;
}

/** Counts the log lines that match a pattern and are at most `ms` old. */
export function countRecentLogLines(
  log: readonly DiagnosticLogLine[],
  pattern: RegExp,
  ms: number,
  now: number,
): number {
  return log.filter(({ time, message }) => pattern.test(message) && isRecent(time, ms, now)).length;
}

/** Formats the age of a timestamp, for example `5 seconds ago` or `7 hours ago`. */
export function formatTimeAgo(time: number, now: number): string {
  return `${formatCoarseDuration(now - time)} ago`;
}

/** Formats a duration using only its largest unit, for example `3 minutes`. */
export function formatCoarseDuration(ms: number): string {
  return prettyMs(Math.max(0, Math.round(ms)), { compact: true, verbose: true });
}
