import { UsageError } from "./errors.ts";
import { assertNoByteOrderMark, UserTextError } from "./user-text.ts";

/**
 * Validates a password and returns it.
 * @throws {UsageError} if Redis or Sentinel cannot store it
 */
export function validatePassword(password: string, action: string): string {
  // Applications and containers read the same source, and would send the mark as part of the password.
  withPasswordSource(action, () => assertNoByteOrderMark(password));
  if (password === "" || /[\r\n\0]/.test(password)) {
    throw new UsageError(`${action}: the password must be a single non-empty line`, {
      next: "provide only the password, on one line",
    });
  }
  if (password.includes("\uFFFD")) {
    throw new UsageError(
      `${action}: the password is not valid UTF-8, so clients would send different bytes`,
      {
        next: "save the password as UTF-8, or use only letters and digits",
      },
    );
  }
  // Sentinel rewrites its file without quoting (`sentinel sentinel-pass a b`) and then fails to start from
  // it.
  if (/[\s"'\\]/.test(password)) {
    throw new UsageError(
      `${action}: the password contains spaces, quotes or backslashes, which Sentinel cannot store`,
      {
        next: "use a password without these characters, such as a base64 or hexadecimal string",
      },
    );
  }
  return password;
}

/** Adds the source of a password to an error about its text. */
export function withPasswordSource<T>(action: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw cause instanceof UserTextError ? toPasswordError(action, cause) : cause;
  }
}

/** Converts an error about the text of a password to one that names its source. */
export function toPasswordError(action: string, { message, remedy }: UserTextError): UsageError {
  return new UsageError(`${action}: ${message}`, { next: remedy });
}
