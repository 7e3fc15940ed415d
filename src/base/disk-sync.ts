import { open } from "node:fs/promises";

/**
 * Flushes a file's content or a directory's entries to disk (fsync), so that they survive a power failure.
 */
export async function syncToDisk(path: string): Promise<void> {
  await using file = await open(path, "r");
  await file.sync();
}
