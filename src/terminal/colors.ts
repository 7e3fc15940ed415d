import { toUnicodeEscape } from "../base/control-characters.ts";

let trustMarker: string | null = null;

/**
 * Returns a random marker that tags Vedette's own escape sequences until the output is sanitized. Untrusted text
 * cannot guess it, so it can neither control the terminal nor imitate Vedette's colors. The marker consists
 * of four-digit numbers, so that code that measures or strips ANSI sequences treats it as color parameters.
 */
function getTrustMarker(): string {
  // Loaded only now, because output without colors, such as the help, does not need it.
  const { randomInt } = process.getBuiltinModule("node:crypto");
  return (trustMarker ??= Array.from({ length: 4 }, () => randomInt(1_000, 10_000)).join(";"));
}

const ESCAPE = "\u001b[";
const MARKED_SEQUENCE = String.raw`\u001b\[(\d{4}(?:;\d{4}){3});(\d*[A-Za-z])`;
/**
 * Matches characters that control a terminal, hide or reverse text, or act as line breaks in only some
 * programs.
 */
const CONTROL_CHARACTER = String.raw`[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]`;
const SANITIZE_PATTERN = new RegExp(`${MARKED_SEQUENCE}|(\\r)(?=\\n)|${CONTROL_CHARACTER}`, "gu");

/** Builds a trusted escape sequence from its parameters and final letter, such as `31m` or `2J`. */
function createTrustedSequence(code: string): string {
  return `${ESCAPE}${getTrustMarker()};${code}`;
}

/** Returns the escape sequence that clears the screen, for output that is redrawn repeatedly. */
export function createClearScreenSequence(): string {
  return createTrustedSequence("H") + createTrustedSequence("2J");
}

/**
 * Sanitizes text before it is written to the terminal. Keeps Vedette's own escape sequences, newlines and
 * tabs, and replaces all other control characters with `\uXXXX` escapes.
 */
export function sanitizeOutput(text: string): string {
  return text.replaceAll(
    SANITIZE_PATTERN,
    (match, marker?: string, code?: string, carriageReturn?: string) => {
      if (marker !== undefined)
        return marker === trustMarker ? ESCAPE + code : toUnicodeEscape(match.charAt(0)) + match.slice(1);
      if (carriageReturn !== undefined) return "";
      return match === "\n" || match === "\t" ? match : toUnicodeEscape(match);
    },
  );
}

type Colorize = (text: string) => string;

/** The ANSI codes that turn each style on and off. */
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

/**
 * Returns true if the environment allows colors. The caller checks that the output goes to a terminal.
 *
 * `hasColors()` of Node.js would disable colors for an unknown `TERM` or `CI`, and let `FORCE_COLOR` override `NO_COLOR`.
 */
export function canUseColors({ NO_COLOR, FORCE_COLOR, CI, TERM }: NodeJS.ProcessEnv): boolean {
  return !NO_COLOR && Boolean(FORCE_COLOR || CI || TERM !== "dumb");
}

/**
 * Creates the color functions, which return text unchanged if color is disabled. The caller decides, based on
 * the terminal and `NO_COLOR`, so rendering functions never inspect the environment.
 */
export function createColors(enabled: boolean): Colors {
  const createColorizer =
    ([openCode, closeCode]: readonly [number, number]): Colorize =>
    (text) => {
      if (!enabled) return text;
      const [open, close] = [createTrustedSequence(`${openCode}m`), createTrustedSequence(`${closeCode}m`)];
      // Nested colored text ends with the same closing sequence, so reopen the style after it.
      return open + text.replaceAll(close, close + open) + close;
    };
  return Object.fromEntries(
    Object.entries(ANSI_CODES).map(([name, codes]) => [name, createColorizer(codes)]),
  ) as Colors;
}

/** Color functions that add no color, for output that does not go to a terminal. */
export const NO_COLORS = createColors(false);
