/** Formats timestamps for display in local time. All inputs are Unix times in ms. */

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

/** Formats a timestamp as a local date and time, such as `2026-12-21 14:03`. */
export function formatDateAndMinute(time: number): string {
  const date = new Date(time);
  return `${date.getFullYear()}-${padTwoDigits(date.getMonth() + 1)}-${padTwoDigits(date.getDate())} ${formatHourMinute(time)}`;
}

/** Formats a timestamp as `14:03`, preceded by the weekday and date if it is not on the same day as `now`. */
export function formatTimeWithDay(time: number, now: number): string {
  const date = new Date(time);
  if (date.toDateString() === new Date(now).toDateString()) return formatHourMinute(time);
  return `${DAYS[date.getDay()]} ${date.getDate()} ${MONTHS[date.getMonth()]}, ${formatHourMinute(time)}`;
}
