import { freemem } from "node:os";
import { VedetteError } from "../../errors.ts";
import { queryInfo, type RedisConnection } from "../../redis/client.ts";
import { getMemoryInfo, type MemoryInfo } from "../../redis/info.ts";
import { formatBytes } from "../../topology/units.ts";
import { computeFreeMemory, type FreeMemory, type ExitingProcess } from "../../runtimes/free-memory.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { tryReadText } from "../../runtimes/file-reads.ts";

/** Above this share of maxmemory even one small key may push a user's key out. */
const FULL_MEMORY_RATIO = 0.99;

/** Why `bytes` more on this server would cost a user data (eviction) or writes (OOM), or null when they fit. */
export function findMemoryShortage(memory: MemoryInfo, bytes: number): string | null {
  const { usedBytes, maxBytes, policy } = memory;
  if (maxBytes === null || maxBytes === 0 || usedBytes === null) return null;
  const headroomBytes = Math.max(0, maxBytes * FULL_MEMORY_RATIO - usedBytes);
  if (bytes <= headroomBytes) return null;
  const consequence =
    policy === "noeviction"
      ? "writes of others would be refused (noeviction)"
      : `${policy} would evict keys of others`;
  return `it may write ${formatSize(bytes)} and ${formatSize(usedBytes)} of maxmemory ${formatSize(maxBytes)} are in use: ${consequence}`;
}

/** Refuses to write `bytes` of test data on a server where that could harm what others keep there. */
export async function assertMemoryHeadroom(
  redis: RedisConnection,
  bytes: number,
  action: string,
  next: string,
): Promise<void> {
  const shortage = findMemoryShortage(getMemoryInfo(await queryInfo(redis, "memory")), bytes);
  if (shortage !== null) throw new VedetteError(`${action}: ${shortage}; nothing was written`, { next });
}

function formatSize(bytes: number): string {
  return formatBytes(Math.round(bytes));
}

/** For processes that we start; containers have groups of their own. */
export function readFreeMemory({ runsHere }: Runtime, leaving: readonly ExitingProcess[] = []): FreeMemory {
  return computeFreeMemory((path) => (runsHere ? tryReadText(`/${path}`) : null), freemem(), leaving);
}
