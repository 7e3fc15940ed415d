/**
 * Returns the `\uXXXX` escape of a character. This is JSON syntax, so escaped JSON output still parses to the
 * same value.
 */
export function toUnicodeEscape(character: string): string {
  return character
    .split("")
    .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
    .join("");
}

/**
 * Escapes all control characters except tabs in untrusted text (log lines, keys, client names), so that it
 * stays on one line. `sanitizeOutput` sanitizes all output as well, but it cannot distinguish untrusted
 * newlines from Vedette's own.
 */
export function escapeControlChars(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (character) =>
    character === "\t" ? character : toUnicodeEscape(character),
  );
}
