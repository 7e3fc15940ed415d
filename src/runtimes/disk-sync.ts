import { open } from "node:fs/promises";

/** The content of a file, or the names in a directory: until they are on the disk, a power cut may undo them. */
export async function syncToDisk(path: string): Promise<void> {
  const file = await open(path, "r");
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}
