// The same keys need more or less memory on each node, so only the settings show whether a standby can keep what its source keeps.
import { advise, APPLY_CONFIG, CONFIG_FILE } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import {
  estimateEvictedBytes,
  formatMemorySettings,
  hasEvictingPolicy,
  type MemorySettings,
} from "../resources/eviction.ts";
import { NEARLY_FULL_FRACTION } from "../resources/memory-usage.ts";
import type { RedisStatus } from "../snapshot.ts";
import type { SourceArchiveEnd } from "./standby-status.ts";

/** Returns the settings with the limit for keys. The backlog counts toward `maxmemory`, and grows to its full size on every master. */
function subtractBacklog(
  settings: RedisStatus | SourceArchiveEnd | null,
): MemorySettings & { maxMemoryBytes: number } {
  const { maxMemoryBytes, maxBacklogBytes, evictionPolicy = null } = settings ?? {};
  const limit = maxMemoryBytes ? Math.max(1, maxMemoryBytes - (maxBacklogBytes ?? 0)) : Infinity;
  return { maxMemoryBytes: limit, evictionPolicy };
}

/** Says why a standby's node would evict keys or reject writes as master, unlike its source. Returns null if it would not. */
export function describeMemoryShortage(status: RedisStatus, source: SourceArchiveEnd | null): string | null {
  const { backlog = 0, replicas = 0, aof = 0 } = status.memoryOverhead ?? {};
  const memoryBytes = (status.memoryBytes ?? Number.MAX_SAFE_INTEGER) - backlog - replicas - aof;
  const [own, theirs] = [subtractBacklog(status), { ...subtractBacklog(source), memoryBytes }];
  const evicts = hasEvictingPolicy(status);
  // A full cache makes room for each write. A node that never evicts needs some to spare.
  const neededBytes =
    Math.min(memoryBytes, theirs.maxMemoryBytes) / (hasEvictingPolicy(theirs) ? NEARLY_FULL_FRACTION : 1);
  const bytes = evicts ? estimateEvictedBytes(own, theirs) : neededBytes - own.maxMemoryBytes;
  if (bytes <= 0) return null;
  const settings = `${formatMemorySettings(status)} with a repl-backlog-size of ${formatBytes(status.maxBacklogBytes ?? 0)}`;
  return `${status.node} would ${evicts ? "evict keys" : "reject writes"} as master: it has ${settings}, which is about ${formatBytes(Math.ceil(bytes))} too little`;
}

/** The remediation for `describeMemoryShortage`. */
export const MEMORY_SHORTAGE_ADVICE = advise`in ${CONFIG_FILE}, give the standby the source's maxmemory-policy and repl-backlog-size, and the same or a higher maxmemory, then run ${APPLY_CONFIG}`;
