import { tryOrNull } from "./errors.ts";
import { formatWallClock } from "./time-format.ts";

/** A POSIX zone without daylight saving time, such as `JST-9` or `<+0530>-5:30`. Its offset counts westward. */
const FIXED_ZONE_PATTERN = /^(?:[a-z]{3,}|<[^>]+>)([+-]?)(\d{1,2})(?::(\d\d))?$/i;

/** What to do about a `TZ` that Node.js cannot interpret. */
export const TIME_ZONE_ADVICE = "unset TZ, or set it to a zone name such as Europe/Berlin";

/**
 * Returns the value of `TZ` if this process's local time does not follow it, otherwise null.
 *
 * Node.js silently ignores POSIX daylight saving rules and misspelled names, and uses a fixed offset for the path of a
 * zone file. The forms that work depend on its version, so this compares the results in winter and in summer.
 */
export function findUnsupportedTimeZone(): string | null {
  const value = process.env["TZ"] ?? "";
  const name = value.replace(/^:?(?:posix\/|right\/)?/, "");
  if (name === "" || name === "UTC") return null; // avoids loading `Intl`
  const year = new Date().getUTCFullYear();
  const isFollowed = (time: number) => formatTimeInZone(time, name) === formatWallClock(time);
  return [Date.UTC(year, 0, 15), Date.UTC(year, 6, 15)].every(isFollowed) ? null : value;
}

/** Formats a time (Unix ms) like `formatWallClock`, in a fixed or named zone. Returns null for any other zone. */
function formatTimeInZone(time: number, zone: string): string | null {
  const [, sign, hours, minutes = "0"] = FIXED_ZONE_PATTERN.exec(zone) ?? [];
  if (hours === undefined)
    return tryOrNull(() => new Date(time).toLocaleString("sv-SE", { timeZone: zone }).slice(0, 16));
  const offsetMs = (sign === "-" ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  return new Date(time + offsetMs).toISOString().slice(0, 16).replace("T", " ");
}
