import type { Colors } from "./colors.ts";
import { formatLocalOffset, formatWallClock } from "../base/time-format.ts";
import { pluralize } from "../base/units.ts";

/** Formats a time as `2026-11-23 09:02:05.123+01:00` in the local zone, which Redis's logs also use. */
export function formatPreciseTimestamp(time: number): string {
  const date = new Date(time);
  const seconds = String(date.getSeconds()).padStart(2, "0");
  return `${formatWallClock(time)}:${seconds}.${String(date.getMilliseconds()).padStart(3, "0")}${formatLocalOffset(time)}`;
}

/** Returns a function that pads a node name to a common width and gives each node its own color. */
export function createNodeNameFormatter(names: readonly string[], colors: Colors): (name: string) => string {
  const width = Math.max(0, ...names.map((name) => name.length));
  const palette = [
    colors.cyan,
    colors.yellow,
    colors.green,
    colors.magenta,
    colors.blue,
    colors.cyanBright,
    colors.yellowBright,
    colors.greenBright,
    colors.magentaBright,
    colors.blueBright,
  ];
  return (name) => {
    const colorize = palette[Math.max(0, names.indexOf(name)) % palette.length] ?? String;
    return colorize(name.padEnd(width));
  };
}

/** Formats the total key count of all databases as `1 key` or `5 keys`. */
export function formatTotalKeys(keys: Record<string, number>): string {
  const total = Object.values(keys).reduce((sum, count) => sum + count, 0);
  return pluralize(total, "key");
}
