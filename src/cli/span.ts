import { UsageError } from "../errors.ts";
import { parseDuration } from "../topology/units.ts";
import type { CliOptions } from "./options.ts";

/** Which part of what happened is wanted. */
export interface HistoryRange {
  /** At most so many, the last ones. */
  count: number;
  /** Wall clock ms. */
  since: number;
}

const DEFAULT_COUNT = 50;

/** Reads `--lines` and `--since`; throws with all that is wrong with them. `now` is wall clock ms. */
export function parseHistoryRange(
  { lines, since }: Pick<CliOptions, "lines" | "since">,
  now: number,
): HistoryRange {
  const count = parseLineCount(lines);
  const sinceMs = parseSince(since, now);
  const problems = [
    ...(count === null ? [`--lines ${lines}: it is a number above 0, or all`] : []),
    ...(sinceMs === null
      ? [`--since ${since}: it is a duration (90m, 2d) or a time (2026-11-23T09:30)`]
      : []),
  ];
  if (count !== null && sinceMs !== null) return { count, since: sinceMs };
  throw new UsageError(`reading ${problems.join("; ")}`);
}

function parseLineCount(text: string | undefined): number | null {
  if (text === undefined) return DEFAULT_COUNT;
  if (text === "all") return Number.MAX_SAFE_INTEGER;
  return /^[1-9]\d{0,8}$/.test(text) ? Number(text) : null;
}

function parseSince(text: string | undefined, now: number): number | null {
  return text === undefined ? -Infinity : parseTimeArgument(text, now);
}

/** A moment (without a zone it is local, as in the logs; a day is its beginning), or how long ago it was; else null. */
export function parseTimeArgument(text: string, now: number): number | null {
  const duration = parseDuration(text);
  if (duration !== null) return now - duration;
  if (!/^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d|$)/.test(text)) return null;
  const time = Date.parse(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : text);
  return Number.isNaN(time) ? null : time;
}
