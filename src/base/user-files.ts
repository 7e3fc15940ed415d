import { readSync } from "node:fs";
import { withOpenFile } from "./file-reads.ts";
import { assertNoByteOrderMark, createSizeLimitError, decodeUserText } from "./user-text.ts";

/** The size limit of a file that a user has written, unless the caller sets another one. */
const MAX_USER_FILE_BYTES = 1024 * 1024;

/**
 * Reads a file, given by its path or descriptor. Stops at the limit, so it also ends for a device or a pipe.
 * @throws {UserTextError} above the limit, and the errors of `node:fs`
 */
export function readUserBytes(file: string | number, maxBytes: number = MAX_USER_FILE_BYTES): Buffer {
  if (typeof file === "string") return withOpenFile(file, (fd) => readUserBytes(fd, maxBytes));
  const buffer = Buffer.allocUnsafe(maxBytes + 1);
  for (let length = 0; length <= maxBytes;) {
    const count = readSync(file, buffer, length, buffer.length - length, null);
    if (count === 0) return buffer.subarray(0, length);
    length += count;
  }
  throw createSizeLimitError(maxBytes);
}

/** Reads a file with `readUserBytes` and `decodeUserText`, and throws their errors. */
export function readUserText(file: string | number, maxBytes?: number): string {
  return decodeUserText(readUserBytes(file, maxBytes));
}

/** Reads a file like `readUserText`, but refuses a byte order mark, because another program reads the file too. */
export function readSharedUserText(file: string): string {
  const text = decodeUserText(readUserBytes(file), { keepsBom: true });
  assertNoByteOrderMark(text);
  return text;
}
