import { UsageError } from "../../base/errors.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { parseTimeArgument } from "../../terminal/time-options.ts";

/** The part of the history or event log that `--lines` and `--since` select. */
export interface HistoryRange {
  /** The maximum number of entries. The most recent ones are kept. */
  count: number;
  /** The earliest time to include, in ms since the Unix epoch. */
  since: number;
}

const DEFAULT_COUNT = 50;

/**
 * Parses `--lines` and `--since`.
 * @param now the current time, in ms since the Unix epoch
 * @throws UsageError that lists the problems with both options
 */
export function parseHistoryRange(
  { lines, since }: Pick<CliOptions, "lines" | "since">,
  now: number,
): HistoryRange {
  const count = parseLineCount(lines);
  const sinceMs = parseSince(since, now);
  const problems = [
    ...(count === null ? [`--lines ${lines}: expected a positive integer or "all"`] : []),
    ...(sinceMs === null
      ? [`--since ${since}: expected a duration (90m, 2d) or a timestamp (2026-11-23T09:30)`]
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
