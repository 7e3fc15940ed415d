import { readFileSync } from "node:fs";

/** Null whatever keeps it from being read: for files of the kernel, which another one has not, or not for us. */
export function textOrNull(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return null;
  }
}
