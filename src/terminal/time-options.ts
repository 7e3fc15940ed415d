import { UsageError } from "../base/errors.ts";
import { findUnsupportedTimeZone, TIME_ZONE_ADVICE } from "../base/time-zone.ts";
import { DAY_MS, formatUtcOffset, formatZonedTime, parseDuration, type ZonedTime } from "../base/units.ts";
import { groupArguments, replaceOptions } from "./command-line.ts";
import type { CliOptions } from "./options.ts";

/** The end of a period that a time sets. It decides what a date alone means. */
type PeriodEdge = "start" | "end";

/** The options that take a time, with their flags and edges. A single point in time has no edge, and cannot be a date alone. */
const TIME_OPTIONS = [
  ["at", "--at", null],
  ["since", "--since", "start"],
  ["toTime", "--to-time", null],
  ["until", "--until", "end"],
] as const;

/** Stricter than `Date.parse`, which guesses what zone abbreviations mean. */
const TIMESTAMP_PATTERN =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d+))?)?(?: ?(?:(Z|UTC)|([+-])([01]\d)(?::?([0-5]\d))?))?$/i;

/** Matches a timestamp that has no zone. */
const LOCAL_TIMESTAMP_PATTERN = /^[\d-]{10}[T ][\d:.]+$/i;

/** Unix time in seconds or ms, from 2001 on. A shorter number is more likely a date, or a duration without its unit. */
const UNIX_TIME_PATTERN = /^(\d{10})(?:(\d{3})|\.(\d+))?$/;

/**
 * Parses a timestamp, a Unix time, `now`, or a duration before `now`, into Unix ms.
 *
 * @param edge a date alone means its first millisecond as the start, and its last as the end; today ends at `now`
 * @returns null for invalid input
 * @throws {UsageError} see `parseTimestamp`
 */
export function parseTimeArgument(text: string, now: number, edge: PeriodEdge = "start"): number | null {
  const value = text.trim();
  const duration = value.toLowerCase() === "now" ? 0 : parseDuration(value);
  if (duration !== null) return Math.max(0, now - duration);
  const [, seconds, ms, fraction = ""] = UNIX_TIME_PATTERN.exec(value) ?? [];
  if (seconds !== undefined) return Number(seconds + (ms ?? fraction.padEnd(3, "0").slice(0, 3)));
  if (!isDateAlone(value)) return parseTimestamp(value)?.time ?? null;
  // Where the clocks change at midnight, `parseTimestamp` would refuse the ends of the day.
  const noon = parseTimestamp(`${value}T12:00`);
  if (noon === null) return null;
  const [start, nextDay] = [new Date(noon.time).setHours(0), new Date(noon.time).setHours(24)];
  if (edge === "start") return start;
  return start <= now && now < nextDay ? now : nextDay - 1;
}

/** Returns true for a date without a time, such as `2026-01-31`. */
export function isDateAlone(text: string): boolean {
  return /^\d{4}-\d\d-\d\d$/.test(text.trim());
}

/**
 * Parses a date and time. Without a UTC offset, it is in this process's time zone.
 *
 * @returns null for invalid input
 * @throws {UsageError} if a daylight saving time change skips or repeats the time, or Node.js cannot interpret `TZ`
 */
export function parseTimestamp(text: string): ZonedTime | null {
  const [, date, hourMinute, second = "00", fraction = "", utc, sign, hours, minutes = "00"] =
    TIMESTAMP_PATTERN.exec(text.trim()) ?? [];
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
  const zone = findUnsupportedTimeZone();
  if (zone !== null)
    throw new UsageError(
      `reading ${text}: the time has no UTC offset, and Node.js cannot interpret TZ=${zone}`,
      {
        next: `append your UTC offset (such as +01:00, or Z for UTC), ${TIME_ZONE_ADVICE}`,
      },
    );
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

/**
 * Adds the user's UTC offset to each time option that has none, so that it means the same on a pod or host in another
 * time zone. Durations and invalid values are left to the command that runs there.
 *
 * @returns the changed options, and the command line with them
 * @throws {UsageError} see `parseTimestamp`
 */
export function addUtcOffsets(
  argv: readonly string[],
  options: CliOptions,
  now = Date.now(),
): { argv: string[]; changed: Pick<CliOptions, (typeof TIME_OPTIONS)[number][0]> } {
  const changes = TIME_OPTIONS.flatMap(([name, flag, edge]) => {
    const value = addUtcOffset(options[name] ?? "", edge, now);
    return value === null ? [] : [{ name, flag, value }];
  });
  const convertPeriod = (period: string) =>
    period
      .split("..")
      .map((time, index) => addUtcOffset(time, index === 0 ? "start" : "end", now) ?? time)
      .join("..");
  // The periods of `restore --undo` are arguments.
  const withPeriods = groupArguments(argv).flatMap(({ flag, words }) =>
    options.undo === true && flag === null ? words.map(convertPeriod) : words,
  );
  return {
    argv: replaceOptions(withPeriods, Object.fromEntries(changes.map(({ flag, value }) => [flag, value]))),
    changed: Object.fromEntries(changes.map(({ name, value }) => [name, value])),
  };
}

/** Returns a local time with its UTC offset, or null for any other text. */
function addUtcOffset(value: string, edge: PeriodEdge | null, now: number): string | null {
  const text = value.trim();
  const time = edge !== null && isDateAlone(text) ? parseTimeArgument(text, now, edge) : null;
  if (time === now && edge === "end") return "now"; // the other clock may be behind
  if (time !== null) {
    const offset = getLocalUtcOffset(time);
    return new Date(time + offset * 60_000).toISOString().replace("Z", formatUtcOffset(offset));
  }
  const local = LOCAL_TIMESTAMP_PATTERN.test(text) ? parseTimestamp(text) : null;
  return local === null ? null : text + formatUtcOffset(local.utcOffsetMinutes);
}

/** Returns the UTC offset of this process's time zone at a Unix time in ms, in minutes east of UTC. */
export function getLocalUtcOffset(time: number): number {
  return 0 - new Date(time).getTimezoneOffset(); // a negation would return -0 for UTC
}
