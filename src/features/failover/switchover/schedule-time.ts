import { UsageError } from "../../../base/errors.ts";
import {
  DAY_MS,
  formatDuration,
  formatZonedTime,
  parseDuration,
  type ZonedTime,
} from "../../../base/units.ts";
import { getLocalUtcOffset, parseTimestamp } from "../../../terminal/time-options.ts";

/** A later time is probably a mistyped year. */
const MAX_DELAY_MS = 365 * DAY_MS;

const FORMAT_HINT =
  "use a date and time (2027-01-31T02:00 in your time zone, 2027-01-31T02:00Z, 2027-01-31T02:00+01:00) or a delay with one unit (90m)";

/**
 * Parses the value of `switchover --at`: a timestamp, or a delay after `now`. A timestamp without a UTC offset is in
 * this process's time zone. A delay is rounded up to a whole second.
 *
 * @param now Unix time in ms
 * @throws {UsageError} if the time is invalid, ambiguous, in the past or more than a year ahead
 */
export function parseScheduleTime(text: string, now: number): ZonedTime {
  const activity = `reading --at ${text}`;
  const delayMs = parseDuration(text.trim());
  const at = delayMs === null ? parseTimestamp(text) : addDelay(now, delayMs);
  if (at === null) throw new UsageError(`${activity}: not a valid time`, { next: FORMAT_HINT });
  if (at.time <= now)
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

function addDelay(now: number, delayMs: number): ZonedTime {
  const time = delayMs === 0 ? now : Math.ceil((now + delayMs) / 1000) * 1000;
  return { time, utcOffsetMinutes: getLocalUtcOffset(time) };
}
