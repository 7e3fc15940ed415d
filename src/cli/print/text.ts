import prettyMs from "pretty-ms";
import { toUnicodeEscape, type Colors } from "./colours.ts";
import { formatDateAndMinute } from "../../console/times.ts";

/**
 * Text that others wrote (log lines, keys, client names) as a part of one line. What steers a terminal is taken out of all that leaves
 * the program; only that a line end is not ours cannot be seen there.
 */
export function escapeControlChars(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) =>
    character === "\t" ? character : toUnicodeEscape(character),
  );
}

/** `2026-11-23 09:02:05.123`, in the local time that people and Redis's own logs use. */
export function formatPreciseTimestamp(time: number): string {
  const date = new Date(time);
  const seconds = String(date.getSeconds()).padStart(2, "0");
  return `${formatDateAndMinute(time)}:${seconds}.${String(date.getMilliseconds()).padStart(3, "0")}`;
}

/** A duration of ms, to the second and at most two units. */
export function formatAge(ms: number): string {
  return prettyMs(Math.max(0, ms), { secondsDecimalDigits: 0, unitCount: 2 });
}

/** A column of node names, each in a colour of its own. */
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
