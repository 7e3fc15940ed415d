import { randomInt } from "node:crypto";

/**
 * Stands in each sequence of ours until the text leaves the program, and nobody else can know it: so what others have written steers
 * no terminal, whatever command prints it, and colours nothing as if we had said it. Numbers of four digits, since then all that
 * measures or strips text takes them for a part of a colour.
 */
const OURS = Array.from({ length: 4 }, () => randomInt(1_000, 10_000)).join(";");

const ESCAPE = "\u001b[";
const OWN_SEQUENCE = `\\u001b\\[${OURS};(\\d*[A-Za-z])`;
/** The characters that steer a terminal, hide or turn round text, or end a line for some programs and not for others. */
const STEERING = String.raw`[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]`;
const LEAVING = new RegExp(`${OWN_SEQUENCE}|(\\r)(?=\\n)|${STEERING}`, "gu");

/** A control sequence of ours, without what begins it: `31m`, `2J`. */
function sequence(end: string): string {
  return `${ESCAPE}${OURS};${end}`;
}

/** For a screen that is drawn again and again. */
export const CLEAR_SCREEN = sequence("H") + sequence("2J");

/** Text as it leaves the program: our own colours, line ends and tabs, and everything else that steers a terminal in letters. */
export function leaving(text: string): string {
  return text.replaceAll(LEAVING, (found, own?: string, lineEnd?: string) => {
    if (own !== undefined) return ESCAPE + own;
    if (lineEnd !== undefined) return "";
    return found === "\n" || found === "\t" ? found : inLetters(found);
  });
}

/** As JSON has it: there it stays the same text. */
export function inLetters(character: string): string {
  return character
    .split("")
    .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
    .join("");
}

type Paint = (text: string) => string;

/** The codes that begin and end each colour. */
const CODES = {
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

export type Colours = Record<keyof typeof CODES, Paint>;

/** Colour is the caller's choice (a terminal, no NO_COLOR): printing functions look at nothing themselves. */
export function coloursFor(colour: boolean): Colours {
  const paint = ([begin, end]: readonly [number, number]): Paint => {
    const [open, close] = [sequence(`${begin}m`), sequence(`${end}m`)];
    // Painted text nested within ends with the same sequence.
    return (text) => (colour ? open + text.replaceAll(close, close + open) + close : text);
  };
  return Object.fromEntries(Object.entries(CODES).map(([name, codes]) => [name, paint(codes)])) as Colours;
}

/** For text that is not meant for a terminal. */
export const PLAIN = coloursFor(false);
