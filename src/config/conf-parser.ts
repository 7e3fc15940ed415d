import { VedetteError } from "../base/errors.ts";

/** One directive of a configuration file; `args` are unquoted. */
export interface ConfLine {
  name: string;
  args: string[];
}

/** A directive with its 1-based line number. */
export interface NumberedConfLine extends ConfLine {
  line: number;
}

/**
 * Parses a Redis configuration file like `loadServerConfigFromString` in Redis: comments must be on their own
 * line, directive names are case-insensitive, and quotes must be balanced.
 *
 * @throws VedetteError with the number of the line that Redis would reject
 */
export function parseRedisConf(text: string): NumberedConfLine[] {
  return text.split("\n").flatMap((rawLine, index) => {
    const line = rawLine.replaceAll(/^[ \t\r]+|(?<![ \t\r])[ \t\r]+$/g, "");
    if (line === "" || line.startsWith("#")) return [];
    const tokens = splitArguments(line);
    if (tokens === null)
      throw new VedetteError(`parsing a Redis configuration file: line ${index + 1} has unbalanced quotes`);
    const [name, ...args] = tokens;
    return name === undefined ? [] : [{ name: name.toLowerCase(), args, line: index + 1 }];
  });
}

/**
 * Parses a file that a server has rewritten, to which a client may have added any line. Like the start script
 * (assets/lib/rebuild-config.sh), it skips lines with unbalanced quotes, and every `appendonly` after the first.
 */
export function parseWorkingConf(text: string): ConfLine[] {
  const balanced = text.split("\n").filter((line) => splitArguments(line) !== null);
  const lines = parseRedisConf(balanced.join("\n"));
  const aofLine = lines.find(({ name }) => name === "appendonly");
  return lines.filter((line) => line.name !== "appendonly" || line === aofLine);
}

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
const ESCAPES: Record<string, number> = { n: 10, r: 13, t: 9, b: 8, a: 7 };
const BACKSLASH = 0x5c;
const DOUBLE_QUOTE = 0x22;
const SINGLE_QUOTE = 0x27;

/**
 * Splits a line into arguments exactly like `sdssplitargs` in Redis. Returns null if the quotes are
 * unbalanced.
 *
 * Operates on bytes, because CONFIG REWRITE writes each byte of a non-ASCII character as `\xHH`.
 */
export function splitArguments(text: string): string[] | null {
  const bytes = truncateAtNul(ENCODER.encode(text));
  const args: string[] = [];
  let offset = 0;
  for (;;) {
    while (isSpace(bytes[offset])) offset++;
    if (offset >= bytes.length) return args;
    const token = readToken(bytes, offset);
    if (token === null) return null;
    args.push(DECODER.decode(Uint8Array.from(token.bytes)));
    offset = token.end;
  }
}

interface Token {
  bytes: number[];
  /** The index of the first byte after the token. */
  end: number;
}

/**
 * Reads one argument. A quoted part may follow an unquoted part, but the closing quote must end the argument.
 * Returns null on a quoting error.
 */
function readToken(text: Uint8Array, start: number): Token | null {
  const bytes: number[] = [];
  let offset = start;
  for (;;) {
    const byte = text[offset];
    if (byte === undefined || byte === 32 || byte === 10 || byte === 13 || byte === 9)
      return { bytes, end: offset };
    if (byte === DOUBLE_QUOTE || byte === SINGLE_QUOTE) {
      const end =
        byte === DOUBLE_QUOTE
          ? readDoubleQuoted(text, offset + 1, bytes)
          : readSingleQuoted(text, offset + 1, bytes);
      if (end === null || (end < text.length && !isSpace(text[end]))) return null;
      return { bytes, end };
    }
    bytes.push(byte);
    offset++;
  }
}

function readDoubleQuoted(text: Uint8Array, start: number, output: number[]): number | null {
  for (let offset = start; offset < text.length; offset++) {
    const byte = text[offset];
    if (byte === DOUBLE_QUOTE) return offset + 1;
    if (byte !== BACKSLASH || offset + 1 >= text.length) {
      output.push(byte ?? 0);
      continue;
    }
    const hex = String.fromCharCode(...text.subarray(offset + 1, offset + 4));
    if (/^x[0-9a-fA-F]{2}$/.test(hex)) {
      output.push(Number.parseInt(hex.slice(1), 16));
      offset += 3;
    } else {
      const next = text[offset + 1] ?? 0;
      output.push(ESCAPES[String.fromCharCode(next)] ?? next);
      offset += 1;
    }
  }
  return null;
}

function readSingleQuoted(text: Uint8Array, start: number, output: number[]): number | null {
  for (let offset = start; offset < text.length; offset++) {
    const byte = text[offset] ?? 0;
    if (byte === SINGLE_QUOTE) return offset + 1;
    if (byte === BACKSLASH && text[offset + 1] === SINGLE_QUOTE) offset++;
    output.push(text[offset] ?? 0);
  }
  return null;
}

/** Matches `isspace` in the C locale, which Redis uses for character classification. */
function isSpace(byte: number | undefined): boolean {
  return byte === 32 || (byte !== undefined && byte >= 9 && byte <= 13);
}

/** Truncates the bytes at the first NUL, where a C string terminates. */
function truncateAtNul(bytes: Uint8Array): Uint8Array {
  const nul = bytes.indexOf(0);
  return nul === -1 ? bytes : bytes.subarray(0, nul);
}
