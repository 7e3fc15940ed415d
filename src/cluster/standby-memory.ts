import { advise, APPLY_CONFIG, CONFIG_FILE } from "../base/remedy.ts";
import { formatBytes } from "../base/units.ts";
import { canEvictKeys, canEvictMore, formatMemorySettings } from "./eviction.ts";
import type { RedisStatus } from "./snapshot.ts";
import type { SourceArchiveEnd } from "./standby-status.ts";

/** The same keys take a little more or less memory on each node, so a full cache can be this much above its limit. */
const FULL_CACHE_TOLERANCE = { share: 0.02, minBytes: 1024 * 1024 };

/**
 * Describes the eviction that promoting a standby's node would cause, or returns null. A replica ignores `maxmemory`. The
 * tolerance applies only if the source is known to evict the same keys at that limit.
 */
export function describeStandbyEviction(status: RedisStatus, source: SourceArchiveEnd | null): string | null {
  const { node, memoryBytes, memoryOverhead, maxMemoryBytes, evictionPolicy, hasExpiringKeys } = status;
  if (!canEvictKeys(status) || (evictionPolicy?.startsWith("volatile-") && hasExpiringKeys === false))
    return null;
  if (memoryBytes === null) return `it is unknown whether ${node} would evict keys as master`;
  // These buffers do not count toward the limit (freeMemoryGetNotCountedMemory in the Redis source).
  const usedBytes = memoryBytes - (memoryOverhead?.replicas ?? 0) - (memoryOverhead?.aof ?? 0);
  const isSameCache = !canEvictMore(status, {
    maxMemoryBytes: source?.maxMemoryBytes ?? null,
    evictionPolicy: source?.evictionPolicy ?? null,
  });
  const limit = maxMemoryBytes ?? 0;
  const { share, minBytes } = FULL_CACHE_TOLERANCE;
  if (usedBytes <= limit + (isSameCache ? Math.max(share * limit, minBytes) : 0)) return null;
  return `${node} would evict keys as master, because it uses ${formatBytes(usedBytes)} with ${formatMemorySettings(status)}`;
}

/** The remediation for `describeStandbyEviction`. The backlog counts toward `maxmemory`. */
export const STANDBY_EVICTION_ADVICE = advise`raise maxmemory above that in ${CONFIG_FILE}, or use the source's maxmemory, maxmemory-policy and repl-backlog-size; then run ${APPLY_CONFIG}`;
