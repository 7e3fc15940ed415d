import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, readSync } from "node:fs";
import { tryOrNull } from "./errors.ts";

/**
 * Reads a text file, or returns null on any error. Use it for optional hints and for kernel files that may be
 * missing or unreadable.
 */
export function tryReadText(path: string): string | null {
  return tryOrNull(() => readFileSync(path, "utf8"));
}

/** Returns the target of a symbolic link, or null on any error. */
export function tryReadLink(path: string): string | null {
  return tryOrNull(() => readlinkSync(path));
}

/** Returns the entry names of a directory, or an empty list on any error. */
export function tryReadDir(dir: string): string[] {
  return tryOrNull(() => readdirSync(dir)) ?? [];
}

/** Parses JSON. Returns null if `text` is null or invalid. */
export function tryParseJson(text: string | null): unknown {
  return text === null ? null : tryOrNull((): unknown => JSON.parse(text));
}

/** Returns a shallow copy of a parsed object, or an empty object for any other value. */
export function toPlainObject(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

/** Opens a file, calls `use` with its descriptor, and closes the file. */
export function withOpenFile<T>(path: string, use: (fd: number) => T, flags: string | number = "r"): T {
  const fd = openSync(path, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

/** Reads `length` bytes at an offset, or fewer if the file ends first. */
export function readBytesAt(fd: number, offset: number, length: number): Buffer {
  const bytes = Buffer.alloc(Math.max(0, length));
  let filled = 0;
  while (filled < bytes.length) {
    const count = readSync(fd, bytes, filled, bytes.length - filled, offset + filled);
    if (count === 0) break;
    filled += count;
  }
  return bytes.subarray(0, filled);
}
