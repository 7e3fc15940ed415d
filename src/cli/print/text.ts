import prettyMs from "pretty-ms";
import { inLetters, type Colours } from "./colours.ts";
import { stamp } from "../../console/times.ts";

/**
 * Text that others wrote (log lines, keys, client names) as a part of one line. What steers a terminal is taken out of all that leaves
 * the program; only that a line end is not ours cannot be seen there.
 */
export function harmless(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) =>
    character === "\t" ? character : inLetters(character),
  );
}

/** `2026-11-23 09:02:05.123`, in the local time that people and Redis's own logs use. */
export function localStamp(time: number): string {
  const at = new Date(time);
  const seconds = String(at.getSeconds()).padStart(2, "0");
  return `${stamp(time)}:${seconds}.${String(at.getMilliseconds()).padStart(3, "0")}`;
}

/** A duration of ms, to the second and at most two units. */
export function age(ms: number): string {
  return prettyMs(Math.max(0, ms), { secondsDecimalDigits: 0, unitCount: 2 });
}

/** A column of node names, each in a colour of its own. */
export function nodeColumn(names: readonly string[], colours: Colours): (name: string) => string {
  const width = Math.max(0, ...names.map((name) => name.length));
  const paints = [
    colours.cyan,
    colours.yellow,
    colours.green,
    colours.magenta,
    colours.blue,
    colours.cyanBright,
    colours.yellowBright,
    colours.greenBright,
    colours.magentaBright,
    colours.blueBright,
  ];
  return (name) => {
    const paint = paints[Math.max(0, names.indexOf(name)) % paints.length] ?? String;
    return paint(name.padEnd(width));
  };
}
