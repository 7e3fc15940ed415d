import { advise, vedette } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import { formatRoughDuration } from "../../base/durations.ts";
import { getDirectiveValue, isCacheByDesign } from "../../config/topology.ts";
import { findRedisNodeConfig, type SnapshotWithTopology } from "../cluster-view.ts";
import { countKeys } from "../failover/data-choice.ts";
import { createFinding, type Finding } from "../finding.ts";
import { describeMemoryCause, findMemoryCulprits, formatCount } from "../resources/memory-culprits.ts";
import { getMemoryCure, getTrackingCure } from "../resources/memory-cure.ts";
import { findHoldingClient } from "../resources/memory-holders.ts";
import { forecastMsUntilFull, getNodeMemory, NEARLY_FULL_FRACTION } from "../resources/memory-usage.ts";
import { toClientLabel } from "../resources/node-activity-report.ts";
import type { RedisStatus } from "../snapshot.ts";

/** Reports a node whose memory is nearly full or will be full soon, with the cause. */
export function checkMemory(view: SnapshotWithTopology, node: RedisStatus): Finding | null {
  return checkTrackingTable(view, node) ?? checkMemoryUsage(view, node);
}

/**
 * Reports a node whose memory is filled by the `CLIENT TRACKING` table.
 *
 * INFO reports the number of tracked key names but not their size. Redis removes a name when its key changes
 * or is evicted, so on a full node more names than keys means that eviction cannot free the table. Replicas
 * have their own table and may be promoted.
 */
function checkTrackingTable(
  { topology, snapshot }: SnapshotWithTopology,
  status: RedisStatus,
): Finding | null {
  const { node, role, memoryBytes, maxMemoryBytes, trackedKeys } = status;
  const keyCount = countKeys(status);
  if (memoryBytes === null || !maxMemoryBytes || memoryBytes <= NEARLY_FULL_FRACTION * maxMemoryBytes)
    return null;
  if (keyCount === null || (trackedKeys ?? 0) <= keyCount) return null;
  const memory = getNodeMemory(status);
  const client = memory && findHoldingClient(snapshot, memory, "tracking");
  const refusesWrites = role === "master" && isOutOfMemory(status, status.evictionPolicy);
  return createFinding("TRACKING_TABLE_LARGE", refusesWrites ? "error" : "warning", node, {
    message: `${node} uses ${formatBytes(memoryBytes)} of ${formatBytes(maxMemoryBytes)} maxmemory${refusesWrites ? " and rejects writes (OOM)" : ""}: it has ${keyCount} keys, but CLIENT TRACKING stores ${trackedKeys} key names, which cannot be evicted${client === null ? "" : `; it is now used by client ${toClientLabel(client)}`}`,
    action: getTrackingCure(topology, status, client),
  });
}

/**
 * Returns true if the node is at `maxmemory` with nothing to evict. Redis then replies OOM to every command
 * that needs memory (processCommand).
 */
function isOutOfMemory(status: RedisStatus, policy: string | null): boolean {
  const isFull = (status.memoryBytes ?? 0) >= (status.maxMemoryBytes || Infinity);
  const hasNoVictim = policy?.startsWith("volatile-")
    ? status.hasExpiringKeys === false
    : countKeys(status) === 0;
  return isFull && (policy === "noeviction" || hasNoVictim);
}

/**
 * Reports a master that is near `maxmemory` or on course to reach it; replicas ignore that limit. If the master evicts
 * keys, that is only `info`, and nothing for a cache by design.
 */
function checkMemoryUsage(view: SnapshotWithTopology, status: RedisStatus): Finding | null {
  const { topology, snapshot } = view;
  const { node, role, memoryBytes, maxMemoryBytes } = status;
  if (role !== "master" || memoryBytes === null || !maxMemoryBytes) return null;
  const isServing = node === snapshot.master?.node;
  const msUntilFull = isServing ? forecastMsUntilFull(snapshot) : null;
  const isHigh = memoryBytes > NEARLY_FULL_FRACTION * maxMemoryBytes;
  if (!isHigh && msUntilFull === null) return null;
  const policy = getEvictionPolicy(view, node);
  const refusesWrites = isOutOfMemory(status, policy);
  const evictsKeys = !refusesWrites && policy.startsWith("allkeys-");
  if (evictsKeys && isCacheByDesign(topology)) return null;
  const used = `${node} uses ${formatBytes(memoryBytes)} of ${formatBytes(maxMemoryBytes)} maxmemory`;
  const forecast = msUntilFull === null ? "" : ` and will be full in ${formatRoughDuration(msUntilFull)}`;
  const effect = describeEffect(status, policy);
  const cause = isServing ? describeMemoryCause(snapshot) : null;
  // The ACL log stores denied key, channel and user names at full length. INFO does not report its size.
  const isUnexplained = findMemoryCulprits(snapshot).every(({ kind }) => kind === "unexplained");
  const aclLog =
    refusesWrites && isUnexplained && topology.security.auth === "acl"
      ? advise`; if the data does not explain it, a client may have filled the ACL log with long names: ${vedette`connect ${node} -- ACL LOG RESET`}`
      : "";
  const severity = refusesWrites ? "error" : evictsKeys ? "info" : "warning";
  return createFinding(isHigh ? "MEMORY_HIGH" : "MEMORY_GROWING", severity, node, {
    message: `${used}${forecast}: ${effect}${cause === null ? "" : `; ${cause}`}`,
    action: advise`${getMemoryCure(topology, snapshot)}${aclLog}`,
  });
}

/** Says what the limit does to the application, now or when the node reaches it. */
function describeEffect(status: RedisStatus, policy: string): string {
  const { evictedKeys, hasExpiringKeys } = status;
  const isVolatile = policy.startsWith("volatile-");
  const evicted = evictedKeys ? ` (${formatCount(evictedKeys)} since its start)` : "";
  if (isOutOfMemory(status, policy))
    return `it rejects writes (OOM)${isVolatile && evictedKeys ? `, and has evicted all keys with a TTL${evicted}` : ""}`;
  if (policy.startsWith("allkeys-")) return "it evicts keys to stay below the limit";
  if (!isVolatile || hasExpiringKeys === false) return "it rejects writes when it reaches the limit";
  return `at the limit, it evicts keys that have a TTL${evicted}, and rejects writes once none is left`;
}

/** Returns the `maxmemory-policy` that a node runs with. If it did not answer, returns the one that it would start with. */
export function getEvictionPolicy(view: SnapshotWithTopology, node: string): string {
  return (
    view.snapshot.nodes.find((status) => status.node === node)?.evictionPolicy ??
    getDirectiveValue(findRedisNodeConfig(view, node) ?? { directives: [] }, "maxmemory-policy") ??
    "noeviction"
  );
}
