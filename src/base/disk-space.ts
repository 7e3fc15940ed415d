import { statfs } from "node:fs/promises";

/** Disk space that backups leave free for other writers, in bytes. */
export const RESERVED_DISK_BYTES = 16 * 1024 * 1024;

/** Returns the free and the total bytes of a directory's file system, or null if the directory is not on this host. */
export async function readDiskSpace(dir: string): Promise<{ freeBytes: number; totalBytes: number } | null> {
  const stats = await statfs(dir).catch(() => null);
  return stats && { freeBytes: stats.bavail * stats.bsize, totalBytes: stats.blocks * stats.bsize };
}

/** Returns the free bytes of a path's file system that an unprivileged user may use. */
export async function readFreeBytes(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path);
  return bavail * bsize;
}
