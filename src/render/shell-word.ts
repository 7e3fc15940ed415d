/** Single quotes keep everything but themselves: the value reaches the shell as it is, newlines included. */
export function shellQuote(value: string): string {
  return `'${value.replaceAll("'", `'\\''`)}'`;
}

/** A word of a command for people to type: quoted only where it must be. */
export function shellQuoteIfNeeded(value: string): string {
  return /^[\w@%+=:,./-]+$/.test(value) ? value : shellQuote(value);
}
