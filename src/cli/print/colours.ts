import { randomInt } from "node:crypto";

/**
 * Stands in each sequence of ours until the text leaves the program, and nobody else can know it: so what others have written steers
 * no terminal, whatever command prints it, and colours nothing as if we had said it. Numbers of four digits, since then all that
 * measures or strips text takes them for a part of a colour.
 */
const TRUST_MARKER = Array.from({ length: 4 }, () => randomInt(1_000, 10_000)).join(";");

const ESCAPE = "\u001b[";
const TRUSTED_SEQUENCE = `\\u001b\\[${TRUST_MARKER};(\\d*[A-Za-z])`;
/** The characters that steer a terminal, hide or turn round text, or end a line for some programs and not for others. */
const CONTROL_CHARACTER = String.raw`[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]`;
const SANITIZE_PATTERN = new RegExp(`${TRUSTED_SEQUENCE}|(\\r)(?=\\n)|${CONTROL_CHARACTER}`, "gu");

/** A control sequence of ours, without what begins it: `31m`, `2J`. */
function createTrustedSequence(code: string): string {
  return `${ESCAPE}${TRUST_MARKER};${code}`;
}

/** For a screen that is drawn again and again. */
export const CLEAR_SCREEN = createTrustedSequence("H") + createTrustedSequence("2J");

/** Text as it leaves the program: our own colours, line ends and tabs, and everything else that steers a terminal in letters. */
export function sanitizeOutput(text: string): string {
  return text.replaceAll(SANITIZE_PATTERN, (match, trustedCode?: string, carriageReturn?: string) => {
    if (trustedCode !== undefined) return ESCAPE + trustedCode;
    if (carriageReturn !== undefined) return "";
    return match === "\n" || match === "\t" ? match : toUnicodeEscape(match);
  });
}

/** As JSON has it: there it stays the same text. */
export function toUnicodeEscape(character: string): string {
  return character
    .split("")
    .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
    .join("");
}

type Colorize = (text: string) => string;

/** The codes that begin and end each colour. */
const ANSI_CODES = {
  bold: [1, 22],
  dim: [2, 22],
  red: [31, 39],
  green: [32, 39],
  yellow: [33, 39],
  blue: [34, 39],
  magenta: [35, 39],
  cyan: [36, 39],
  greenBright: [92, 39],
  yellowBright: [93, 39],
  blueBright: [94, 39],
  magentaBright: [95, 39],
  cyanBright: [96, 39],
} as const;

export type Colors = Record<keyof typeof ANSI_CODES, Colorize>;

/** Colour is the caller's choice (a terminal, no NO_COLOR): printing functions look at nothing themselves. */
export function createColors(enabled: boolean): Colors {
  const createColorizer = ([openCode, closeCode]: readonly [number, number]): Colorize => {
    const [open, close] = [createTrustedSequence(`${openCode}m`), createTrustedSequence(`${closeCode}m`)];
    // Painted text nested within ends with the same sequence.
    return (text) => (enabled ? open + text.replaceAll(close, close + open) + close : text);
  };
  return Object.fromEntries(
    Object.entries(ANSI_CODES).map(([name, codes]) => [name, createColorizer(codes)]),
  ) as Colors;
}

/** For text that is not meant for a terminal. */
export const NO_COLORS = createColors(false);
