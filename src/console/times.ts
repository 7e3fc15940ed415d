/** Moments as people read them, in local time. All are wall clock ms. */

const padTwoDigits = (value: number) => String(value).padStart(2, "0");

/** `14:03` */
export function formatHourMinute(time: number): string {
  const date = new Date(time);
  return `${padTwoDigits(date.getHours())}:${padTwoDigits(date.getMinutes())}`;
}

// Not by Intl: it takes 8 MB, of which a console that is always there would keep all.
const MONTHS = "January February March April May June July August September October November December".split(
  " ",
);
const DAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");

/** `21 Dec` */
export function formatDayMonth(time: number): string {
  const date = new Date(time);
  return `${date.getDate()} ${MONTHS[date.getMonth()]?.slice(0, 3)}`;
}

/** `2026-12-21 14:03` */
export function formatDateAndMinute(time: number): string {
  const date = new Date(time);
  return `${date.getFullYear()}-${padTwoDigits(date.getMonth() + 1)}-${padTwoDigits(date.getDate())} ${formatHourMinute(time)}`;
}

/** `14:03`, and the day where it was another one. */
export function formatTimeWithDay(time: number, now: number): string {
  const date = new Date(time);
  if (date.toDateString() === new Date(now).toDateString()) return formatHourMinute(time);
  return `${DAYS[date.getDay()]} ${date.getDate()} ${MONTHS[date.getMonth()]}, ${formatHourMinute(time)}`;
}
