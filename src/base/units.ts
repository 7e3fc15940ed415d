import prettyBytes from "pretty-bytes";

/** Parsing and formatting of human-readable durations, times and sizes. */

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;

const DURATION_UNITS = { ms: 1, s: 1000, m: 60_000, h: HOUR_MS, d: DAY_MS, w: 7 * DAY_MS } as const;

/**
 * The size units of `memtoull` in Redis, which are case-insensitive: `k` is 1000 and `kb` is 1024. A number
 * without a unit is in bytes. Redis lacks `t` and `tb`.
 */
const SIZE_UNITS = {
  b: 1,
  k: 1000,
  kb: 1024,
  m: 1000 ** 2,
  mb: 1024 ** 2,
  g: 1000 ** 3,
  gb: 1024 ** 3,
  t: 1000 ** 4,
  tb: 1024 ** 4,
} as const;

/** One number with its unit. `M` is missing, because it could mean months. */
const DURATION_PART = String.raw`\d+(?:\.\d+)? ?(?:ms|m(?:in(?:ute)?s?)?|s(?:ec(?:ond)?s?)?|h(?:(?:ou)?rs?)?|d(?:ays?)?|w(?:eeks?)?|[SHDW])`;

/** Matches a duration such as `5s`, `1.5h` or `1h30m`. The JSON Schema exposes this pattern to editors. */
export const DURATION_PATTERN = new RegExp(`^${DURATION_PART}(?: ?${DURATION_PART})*$`);
/** Matches a size such as `1024`, `256mb`, `1.5 GB` or `2Gi`. */
export const SIZE_PATTERN = /^\d+(?: ?[bB]|(?:\.\d+)? ?[kKmMgGtT][iI]?[bB]?)?$/;

/**
 * Parses a duration such as `5s`, `1.5h` or `1h30m` into ms. Returns null if the text is invalid, has no unit,
 * or is not an integer number of ms.
 */
export function parseDuration(text: string): number | null {
  if (!DURATION_PATTERN.test(text)) return null;
  const parts = text.toLowerCase().matchAll(/(\d+)(?:\.(\d+))? ?(ms|[a-z])/g);
  let ms = 0;
  for (const [, whole = "", fraction = "", unit = ""] of parts) {
    if (!hasOwn(DURATION_UNITS, unit)) return null;
    // Divide last, because 1.1 * 3600000 is not an integer in floating point.
    ms += (Number(whole + fraction) * DURATION_UNITS[unit]) / 10 ** fraction.length;
  }
  return Number.isSafeInteger(ms) ? ms : null;
}

/** Formats a duration in ms with the largest unit that gives an integer: 5000 → `5s`. */
export function formatDuration(ms: number): string {
  for (const unit of ["d", "h", "m", "s"] as const) {
    const size = DURATION_UNITS[unit];
    if (ms >= size && ms % size === 0) return `${ms / size}${unit}`;
  }
  return `${ms}ms`;
}

/**
 * Parses a size such as `256mb`, `1.5 GB` or `2Gi` into bytes, rounded. The units of Redis mean what they do there, and
 * `Gi` and `GiB` are the same as `gb`. Returns null if the text is invalid.
 */
export function parseSize(text: string): number | null {
  if (!SIZE_PATTERN.test(text)) return null;
  const unit = (/[a-z]+$/i.exec(text)?.[0] ?? "b").toLowerCase().replace(/ib?$/, "b");
  if (!hasOwn(SIZE_UNITS, unit)) return null;
  const bytes = Math.round(Number.parseFloat(text) * SIZE_UNITS[unit]);
  return Number.isSafeInteger(bytes) ? bytes : null;
}

/**
 * Formats a size in bytes in Redis notation, with the largest binary unit that gives an integer: 268435456 →
 * `256mb`.
 */
export function formatSize(bytes: number): string {
  for (const unit of ["gb", "mb", "kb"] as const) {
    const size = SIZE_UNITS[unit];
    if (bytes >= size && bytes % size === 0) return `${bytes / size}${unit}`;
  }
  return String(bytes);
}

function hasOwn<T extends object>(table: T, key: PropertyKey): key is keyof T {
  return Object.hasOwn(table, key);
}

/** Formats a size in bytes for display, rounded: 268435456 → `256 MiB`. */
export function formatBytes(bytes: number): string {
  return prettyBytes(bytes, { binary: true });
}

/** Formats a duration in ms as seconds with one decimal: 1500 → `1.5 s`. */
export const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** Formats a count with a noun that has a regular plural: `1 backup`, `3 backups`. */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** A point in time, and the UTC offset in which the user specified it. */
export interface ZonedTime {
  /** Unix time in ms. */
  time: number;
  /** Positive east of UTC. */
  utcOffsetMinutes: number;
}

/** Formats a time to the second with its UTC offset, such as `2027-01-31T02:00:00+01:00`. */
export function formatZonedTime({ time, utcOffsetMinutes }: ZonedTime): string {
  const wallTime = new Date(time + utcOffsetMinutes * 60_000).toISOString().slice(0, 19);
  return wallTime + formatUtcOffset(utcOffsetMinutes);
}

/** Formats a UTC offset in minutes: -210 → `-03:30`. */
export function formatUtcOffset(minutes: number): string {
  return (minutes < 0 ? "-" : "+") + new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
}

/** Formats a time (Unix ms) as `2026-05-04 12:30:00 UTC`. */
export function formatUtcTime(time: number): string {
  return `${new Date(time).toISOString().slice(0, 19).replace("T", " ")} UTC`;
}
