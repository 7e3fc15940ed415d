import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, readSync } from "node:fs";
import { orNull } from "../errors.ts";

/** Null whatever keeps it from being read: for files of the kernel, which another one has not, or not for us, and for mere hints. */
export function textOrNull(path: string): string | null {
  return orNull(() => readFileSync(path, "utf8"));
}

/** The same for where a link leads. */
export function linkOrNull(path: string): string | null {
  return orNull(() => readlinkSync(path));
}

/** The names in a directory; none, whatever keeps it from being read. */
export function namesIn(dir: string): string[] {
  return orNull(() => readdirSync(dir)) ?? [];
}

/** Null for no text, and for one that is no JSON. */
export function jsonOrNull(text: string | null): unknown {
  return text === null ? null : orNull((): unknown => JSON.parse(text));
}

/** Those of a mapping that was read; none of anything else. */
export function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

/** Has a file open for as long as `use` takes. */
export function withFile<T>(path: string, use: (fd: number) => T, flags: string | number = "r"): T {
  const fd = openSync(path, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

/** Fewer than `length` where the file ends before. */
export function bytesAt(fd: number, from: number, length: number): Buffer {
  const bytes = Buffer.alloc(Math.max(0, length));
  let filled = 0;
  while (filled < bytes.length) {
    const count = readSync(fd, bytes, filled, bytes.length - filled, from + filled);
    if (count === 0) break;
    filled += count;
  }
  return bytes.subarray(0, filled);
}
