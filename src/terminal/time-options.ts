import { UsageError } from "../base/errors.ts";
import { findUnsupportedTimeZone, TIME_ZONE_ADVICE } from "../base/time-zone.ts";
import { DAY_MS, formatUtcOffset, formatZonedTime, parseDuration, type ZonedTime } from "../base/units.ts";
import { groupArguments, replaceOptions } from "./command-line.ts";
import type { CliOptions } from "./options.ts";

/** The options that take a time, and their flags. */
const TIME_OPTIONS = [
  ["at", "--at"],
  ["since", "--since"],
  ["toTime", "--to-time"],
  ["until", "--until"],
] as const;

/** Stricter than `Date.parse`, which guesses what zone abbreviations mean. */
const TIMESTAMP_PATTERN =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d+))?)?(?: ?(?:(Z|UTC)|([+-])([01]\d):?([0-5]\d)))?$/i;

/** Matches a timestamp that has no zone. */
const LOCAL_TIMESTAMP_PATTERN = /^[\d-]{10}[T ][\d:.]+$/i;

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
 * @throws {UsageError} if a daylight saving time change skips or repeats the time, or Node.js cannot interpret `TZ`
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
): { argv: string[]; changed: Pick<CliOptions, (typeof TIME_OPTIONS)[number][0]> } {
  const changes = TIME_OPTIONS.flatMap(([name, flag]) => {
    const value = addUtcOffset(options[name] ?? "");
    return value === null ? [] : [{ name, flag, value }];
  });
  const convertPeriod = (period: string) =>
    period
      .split("..")
      .map((time) => addUtcOffset(time) ?? time)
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
function addUtcOffset(time: string): string | null {
  const text = addMidnightToDate(time);
  const local = LOCAL_TIMESTAMP_PATTERN.test(text) ? parseTimestamp(text) : null;
  return local === null ? null : text + formatUtcOffset(local.utcOffsetMinutes);
}

/** Returns the UTC offset of this process's time zone at a Unix time in ms, in minutes east of UTC. */
export function getLocalUtcOffset(time: number): number {
  return 0 - new Date(time).getTimezoneOffset(); // a negation would return -0 for UTC
}

function addMidnightToDate(text: string): string {
  return /^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : text;
}
