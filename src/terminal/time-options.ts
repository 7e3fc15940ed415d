import { UsageError } from "../base/errors.ts";
import { DAY_MS, formatZonedTime, parseDuration, type ZonedTime } from "../base/units.ts";

/** Parses the options that take a time: `--at`, `--since` and `--to-time`. */

/** Stricter than `Date.parse`, which guesses what zone abbreviations mean. */
const TIMESTAMP_PATTERN =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d+))?)?(?: ?(?:(Z|UTC)|([+-])([01]\d):?([0-5]\d)))?$/i;

/**
 * Parses a timestamp, or a duration before `now`, into Unix ms. A date alone means midnight.
 *
 * @returns null for invalid input
 * @throws {UsageError} see `parseTimestamp`
 */
export function parseTimeArgument(text: string, now: number): number | null {
  const duration = parseDuration(text);
  if (duration !== null) return Math.max(0, now - duration);
  return parseTimestamp(addMidnightToDate(text))?.time ?? null;
}

/**
 * Parses a date and time. Without a UTC offset, it is in this process's time zone.
 *
 * @returns null for invalid input
 * @throws {UsageError} if a daylight saving time change skips or repeats the time
 */
export function parseTimestamp(text: string): ZonedTime | null {
  const [, date, hourMinute, second = "00", fraction = "", utc, sign, hours, minutes] =
    TIMESTAMP_PATTERN.exec(text) ?? [];
  const wallText = `${date}T${hourMinute}:${second}.${fraction.padEnd(3, "0").slice(0, 3)}Z`;
  const wallTime = Date.parse(wallText);
  // `Date.parse` turns February 30 into a day in March.
  if (Number.isNaN(wallTime) || new Date(wallTime).toISOString() !== wallText) return null;
  const atOffset = (utcOffsetMinutes: number) => ({
    time: wallTime - utcOffsetMinutes * 60_000,
    utcOffsetMinutes,
  });
  if (utc !== undefined) return atOffset(0);
  if (sign !== undefined) return atOffset((sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)));
  // The offsets a day earlier and later differ if daylight saving time starts or ends in between.
  const offsets = new Set([wallTime - DAY_MS, wallTime + DAY_MS].map(getLocalUtcOffset));
  const candidates = [...offsets].map(atOffset);
  const [match, another] = candidates.filter(
    (each) => getLocalUtcOffset(each.time) === each.utcOffsetMinutes,
  );
  if (match !== undefined && another === undefined) return match;
  throw new UsageError(
    `reading ${text}: this time ${match === undefined ? "does not exist" : "occurs twice"} in your time zone, because the clocks change on that day`,
    { next: `add the UTC offset: ${candidates.map(formatZonedTime).join(" or ")}` },
  );
}

/** Returns the UTC offset of this process's time zone at a Unix time in ms, in minutes east of UTC. */
export function getLocalUtcOffset(time: number): number {
  return 0 - new Date(time).getTimezoneOffset(); // a negation would return -0 for UTC
}

function addMidnightToDate(text: string): string {
  return /^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : text;
}
