import type { ConfLine } from "../topology/conf-lines.ts";

/** The syntax of redis.conf and sentinel.conf, written as Redis does. */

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

/** `arg` as one word: plain where Redis reads it so, else in double quotes with escapes. */
export function quoteConfArgument(arg: string): string {
  if (UNQUOTED_ARGUMENT.test(arg)) return arg;
  const escaped = arg.replaceAll(
    /[\\"\p{Cc}]/gu,
    (character) => SHORT_ESCAPES[character] ?? escapeAsHex(character),
  );
  return `"${escaped}"`;
}

/** A byte as `\xHH`. Control characters beyond ASCII are several bytes, and harmless as they are. */
function escapeAsHex(character: string): string {
  if (character > "\u007f") return character;
  return `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

/** A directive as a line of a configuration file, without the line end. */
export function formatConfLine({ name, args }: ConfLine): string {
  return [name, ...args.map(quoteConfArgument)].join(" ");
}
