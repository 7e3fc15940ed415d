import { UsageError } from "../../base/errors.ts";

/**
 * Formats a command line for a systemd unit. `$` is escaped only in the arguments, because systemd does not
 * expand variables in the executable's path.
 */
export function formatUnitCommand(executable: string, ...args: string[]): string {
  return [quoteForUnit(executable), ...args.map((arg) => quoteForUnit(arg).replaceAll("$", "$$$$"))].join(
    " ",
  );
}

/** Quotes a value for a unit file: escapes `\` and `"`, and doubles `%`, which starts a specifier. */
export function quoteForUnit(value: string): string {
  return `"${escapeSpecifiers(value).replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`;
}

/**
 * Doubles `%`, which starts a specifier.
 * @throws {UsageError} if the text contains a control character
 */
export function escapeSpecifiers(text: string): string {
  if (/\p{Cc}/u.test(text)) {
    throw new UsageError(
      `writing the systemd unit: the path ${JSON.stringify(text)} contains a control character`,
      {
        next: "move the project to a path without control characters",
      },
    );
  }
  return text.replaceAll("%", "%%");
}
