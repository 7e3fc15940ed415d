import { formatUtcOffset } from "./units.ts";

/**
 * Formats timestamps for display in local time. All inputs are Unix times in ms. A complete time has its UTC offset,
 * so that `--to-time` reads it correctly on any machine. The partial ones are for chart axes and headings.
 */

const padTwoDigits = (value: number) => String(value).padStart(2, "0");

/** Formats a timestamp as a local time of day, such as `14:03`. */
export function formatHourMinute(time: number): string {
  const date = new Date(time);
  return `${padTwoDigits(date.getHours())}:${padTwoDigits(date.getMinutes())}`;
}

// Avoids `Intl`, which would add 8 MB to the memory of the long-running console process.
const MONTHS = "January February March April May June July August September October November December".split(
  " ",
);
const DAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");

/** Formats a timestamp as a local day and month, such as `21 Dec`. */
export function formatDayMonth(time: number): string {
  const date = new Date(time);
  return `${date.getDate()} ${MONTHS[date.getMonth()]?.slice(0, 3)}`;
}

/** Formats a timestamp as a local date, such as `Monday 21 December 2026`. */
export function formatLongDate(time: number): string {
  const date = new Date(time);
  return `${DAYS[date.getDay()]} ${date.getDate()} ${MONTHS[date.getMonth()]} ${date.getFullYear()}`;
}

/** Formats a timestamp as a local date and time without a zone, such as `2026-12-21 14:03`. Not for display. */
export function formatWallClock(time: number): string {
  const date = new Date(time);
  return `${date.getFullYear()}-${padTwoDigits(date.getMonth() + 1)}-${padTwoDigits(date.getDate())} ${formatHourMinute(time)}`;
}

/** Formats a timestamp to the minute, such as `2026-12-21 14:03+01:00`. */
export function formatDateAndMinute(time: number): string {
  return formatWallClock(time) + formatLocalOffset(time);
}

/** Formats a timestamp to the second, such as `2026-12-21 14:03:07+01:00`. */
export function formatDateAndSecond(time: number): string {
  return `${formatWallClock(time)}:${padTwoDigits(new Date(time).getSeconds())}${formatLocalOffset(time)}`;
}

/** Formats the local UTC offset at a timestamp, such as `+01:00`. */
export function formatLocalOffset(time: number): string {
  return formatUtcOffset(-new Date(time).getTimezoneOffset());
}
