import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, readSync } from "node:fs";
import { tryOrNull } from "../errors.ts";

/** Null whatever keeps it from being read: for files of the kernel, which another one has not, or not for us, and for mere hints. */
export function tryReadText(path: string): string | null {
  return tryOrNull(() => readFileSync(path, "utf8"));
}

/** The same for where a link leads. */
export function tryReadLink(path: string): string | null {
  return tryOrNull(() => readlinkSync(path));
}

/** The names in a directory; none, whatever keeps it from being read. */
export function tryReadDir(dir: string): string[] {
  return tryOrNull(() => readdirSync(dir)) ?? [];
}

/** Null for no text, and for one that is no JSON. */
export function tryParseJson(text: string | null): unknown {
  return text === null ? null : tryOrNull((): unknown => JSON.parse(text));
}

/** Those of a mapping that was read; none of anything else. */
export function toPlainObject(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

/** Has a file open for as long as `use` takes. */
export function withOpenFile<T>(path: string, use: (fd: number) => T, flags: string | number = "r"): T {
  const fd = openSync(path, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

/** Fewer than `length` where the file ends before. */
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
