import { readFile } from "node:fs/promises";
import { join } from "node:path";

/** Returns the soft limit on open files of a local process, or null if it cannot be read. */
export async function readOpenFileLimit(pid: number, root: string): Promise<number | null> {
  const limits = await readFile(join(root, `proc/${pid}/limits`), "utf8").catch(() => "");
  const limit = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
  return limit === undefined ? null : Number(limit);
}
