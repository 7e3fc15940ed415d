import { UsageError } from "../../../base/errors.ts";
import {
  DAY_MS,
  formatDuration,
  formatZonedTime,
  parseDuration,
  type ZonedTime,
} from "../../../base/units.ts";

/** A later time is probably a mistyped year. */
const MAX_DELAY_MS = 365 * DAY_MS;

/** Stricter than `Date.parse`, which accepts a date alone and guesses what zone abbreviations mean. */
const TIMESTAMP_PATTERN =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:\.\d+)?)?(?:(Z)|([+-])([01]\d):?([0-5]\d))?$/;

const FORMAT_HINT =
  "use a date and time (2027-01-31T02:00 in your time zone, 2027-01-31T02:00Z, 2027-01-31T02:00+01:00) or a delay (90m)";

/**
 * Parses the value of `switchover --at`: a timestamp, or a delay after `now`. A timestamp without a UTC offset is in
 * this process's time zone. The result is a whole second.
 *
 * @param now Unix time in ms
 * @throws {UsageError} if the time is invalid, ambiguous, in the past or more than a year ahead
 */
export function parseScheduleTime(text: string, now: number): ZonedTime {
  const activity = `reading --at ${text}`;
  const delayMs = parseDuration(text);
  const at = delayMs === null ? parseTimestamp(text, activity) : toLocalTime(now + delayMs);
  if (at.time <= now || delayMs === 0)
    throw new UsageError(
      `${activity}: ${formatZonedTime(at)} is not in the future; it is now ${formatZonedTime({ ...at, time: now })}`,
      { next: "specify a later time, or omit --at to switch over now" },
    );
  if (at.time - now > MAX_DELAY_MS)
    throw new UsageError(`${activity}: the time is more than ${formatDuration(MAX_DELAY_MS)} ahead`, {
      next: "specify an earlier time",
    });
  return at;
}

/**
 * Rewrites a command line so that `--at` means the same on a pod or host in another time zone. The option is
 * appended, because its last occurrence takes precedence.
 */
export function pinScheduleTime(argv: readonly string[], text: string, now: number): string[] {
  const end = argv.includes("--") ? argv.indexOf("--") : argv.length;
  return argv.toSpliced(end, 0, "--at", formatZonedTime(parseScheduleTime(text, now)));
}

function parseTimestamp(text: string, activity: string): ZonedTime {
  const [, date, hourMinute, second = "00", utc, sign, hours, minutes] = TIMESTAMP_PATTERN.exec(text) ?? [];
  const wallText = `${date}T${hourMinute}:${second}.000Z`;
  const wallTime = Date.parse(wallText);
  // `Date.parse` turns February 30 into a day in March.
  if (Number.isNaN(wallTime) || new Date(wallTime).toISOString() !== wallText)
    throw new UsageError(`${activity}: not a valid time`, { next: FORMAT_HINT });
  const atOffset = (utcOffsetMinutes: number) => ({
    time: wallTime - utcOffsetMinutes * 60_000,
    utcOffsetMinutes,
  });
  if (utc !== undefined) return atOffset(0);
  if (sign !== undefined) return atOffset((sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)));
  // The offsets a day earlier and later differ if daylight saving time starts or ends in between.
  const candidates = [...new Set([wallTime - DAY_MS, wallTime + DAY_MS].map(getLocalUtcOffset))].map(
    atOffset,
  );
  const [match, another] = candidates.filter(
    (each) => getLocalUtcOffset(each.time) === each.utcOffsetMinutes,
  );
  if (match !== undefined && another === undefined) return match;
  throw new UsageError(
    `${activity}: this time ${match === undefined ? "does not exist" : "occurs twice"} in your time zone, because the clocks change on that day`,
    { next: `add the UTC offset: ${candidates.map(formatZonedTime).join(" or ")}` },
  );
}

function toLocalTime(time: number): ZonedTime {
  return { time: Math.ceil(time / 1000) * 1000, utcOffsetMinutes: getLocalUtcOffset(time) };
}

function getLocalUtcOffset(time: number): number {
  return 0 - new Date(time).getTimezoneOffset(); // a negation would return -0 for UTC
}
