import { statfs } from "node:fs/promises";

/** Returns the free and the total bytes of a directory's file system, or null if the directory is not on this host. */
export async function readDiskSpace(dir: string): Promise<{ freeBytes: number; totalBytes: number } | null> {
  const stats = await statfs(dir).catch(() => null);
  return stats && { freeBytes: stats.bavail * stats.bsize, totalBytes: stats.blocks * stats.bsize };
}
