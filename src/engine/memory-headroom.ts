import { freemem } from "node:os";
import { VedetteError } from "../base/errors.ts";
import type { Advice } from "../base/remedy.ts";
import { queryInfo, type RedisConnection } from "../redis/connection.ts";
import { getMemoryInfo, type MemoryInfo } from "../redis/info.ts";
import { formatBytes } from "../base/units.ts";
import { computeFreeMemory, type FreeMemory, type ExitingProcess } from "../base/free-memory.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { tryReadText } from "../base/file-reads.ts";

/** Above this fraction of `maxmemory`, even one small key may evict a user's key. */
const FULL_MEMORY_RATIO = 0.99;

/**
 * Explains why writing `bytes` more to the server would evict user keys or cause OOM errors. Returns null if
 * the data fits.
 */
export function explainMaxmemoryOverflow(memory: MemoryInfo, bytes: number): string | null {
  const { usedBytes, maxBytes, policy } = memory;
  if (maxBytes === null || maxBytes === 0 || usedBytes === null) return null;
  const headroomBytes = Math.max(0, maxBytes * FULL_MEMORY_RATIO - usedBytes);
  if (bytes <= headroomBytes) return null;
  const consequence =
    policy === "noeviction"
      ? "the application's writes would be rejected (noeviction)"
      : `${policy} would evict the application's keys`;
  return `the test data needs up to ${formatSize(bytes)}, but ${formatSize(usedBytes)} of maxmemory ${formatSize(maxBytes)} is already in use, so ${consequence}`;
}

/**
 * Throws if writing `bytes` of test data could evict the server's other keys or cause it to reject writes.
 */
export async function assertMemoryHeadroom(
  redis: RedisConnection,
  bytes: number,
  action: string,
  next: Advice,
): Promise<void> {
  const shortage = explainMaxmemoryOverflow(getMemoryInfo(await queryInfo(redis, "memory")), bytes);
  if (shortage !== null) throw new VedetteError(`${action}: ${shortage}; nothing was written`, { next });
}

function formatSize(bytes: number): string {
  return formatBytes(Math.round(bytes));
}

/**
 * Returns the memory available to the nodes. Cgroup limits are read only for local processes, because
 * containers have their own cgroups.
 */
export function readFreeMemory({ isLocal }: Runtime, leaving: readonly ExitingProcess[] = []): FreeMemory {
  return computeFreeMemory((path) => (isLocal ? tryReadText(`/${path}`) : null), freemem(), leaving);
}
