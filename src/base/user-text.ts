import { tryOrNull, UsageError } from "./errors.ts";
import { formatBytes } from "./units.ts";

/** Decodes the text that users write: configuration files, passwords, keys and certificates. */

const BYTE_ORDER_MARK = "\uFEFF";

/** The text is unusable. The message has neither the content nor the path, so the caller names the source. */
export class UserTextError extends UsageError {}

/**
 * Decodes UTF-8, converts CRLF and CR line ends to LF, and drops a byte order mark.
 *
 * @param keepsBom set it if another program reads the same bytes, and then call `assertNoByteOrderMark`
 * @throws {UserTextError} for any other encoding
 */
export function decodeUserText(bytes: Uint8Array, { keepsBom = false }: { keepsBom?: boolean } = {}): string {
  const text = tryOrNull(() => new TextDecoder("utf-8", { fatal: true, ignoreBOM: keepsBom }).decode(bytes));
  // ASCII text in UTF-16 is valid UTF-8 with a NUL in every other byte.
  if (text === null || text.includes("\0"))
    throw new UserTextError("the text is not UTF-8, but perhaps UTF-16 or Latin-1", {
      next: "save it as UTF-8",
    });
  return text.replaceAll(/\r\n?/g, "\n");
}

/** @throws {UserTextError} if the text starts with a byte order mark */
export function assertNoByteOrderMark(text: string): void {
  if (text.startsWith(BYTE_ORDER_MARK))
    throw new UserTextError(
      "the text starts with a byte order mark (BOM), which other programs read as part of the value",
      { next: "save it as UTF-8 without a BOM" },
    );
}

export function createSizeLimitError(maxBytes: number): UserTextError {
  return new UserTextError(`the file is larger than the limit of ${formatBytes(maxBytes)}`, {
    next: "check that it is the right file, or shorten it",
  });
}
