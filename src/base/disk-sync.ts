import { open } from "node:fs/promises";

/**
 * Flushes a file's content or a directory's entries to disk (fsync), so that they survive a power failure.
 */
export async function syncToDisk(path: string): Promise<void> {
  const file = await open(path, "r");
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}
