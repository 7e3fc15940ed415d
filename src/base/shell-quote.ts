/** Wraps a value in single quotes so that a POSIX shell reads it literally, including newlines. */
export function shellQuote(value: string): string {
  return `'${value.replaceAll("'", `'\\''`)}'`;
}

/**
 * Quotes a shell argument only if it contains special characters. Used for commands that are shown to the
 * user.
 */
export function shellQuoteIfNeeded(value: string): string {
  return /^[\w@%+=:,./-]+$/.test(value) ? value : shellQuote(value);
}
