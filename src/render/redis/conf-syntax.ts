import type { ConfLine } from "../../config/conf-parser.ts";

/** Writes directives in the syntax of redis.conf and sentinel.conf, with the same quoting as Redis. */

const UNQUOTED_ARGUMENT =
  /^[A-Za-z0-9_.,:;/@%+=*~&|^$?!<>()[\]{}-][A-Za-z0-9_.,:;/@%+=*~&|^$?!<>()[\]{}#-]*$/;
const SHORT_ESCAPES: Record<string, string> = {
  "\\": "\\\\",
  '"': '\\"',
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\b": "\\b",
  "\u0007": "\\a",
};

/**
 * Formats one argument of a Redis configuration directive. Adds double quotes and escapes only if Redis would
 * otherwise parse it differently.
 */
export function quoteConfArgument(arg: string): string {
  if (UNQUOTED_ARGUMENT.test(arg)) return arg;
  const escaped = arg.replaceAll(
    /[\\"\p{Cc}]/gu,
    (character) => SHORT_ESCAPES[character] ?? escapeAsHex(character),
  );
  return `"${escaped}"`;
}

/**
 * Escapes an ASCII control character as `\xHH`. Other control characters take several bytes and need no
 * escaping.
 */
function escapeAsHex(character: string): string {
  if (character > "\u007f") return character;
  return `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

/** Formats a directive as a line of a Redis configuration file, without a trailing newline. */
export function formatConfLine({ name, args }: ConfLine): string {
  return [name, ...args.map(quoteConfArgument)].join(" ");
}
