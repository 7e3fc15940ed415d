import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../../base/remedy.ts";
import { shortenName } from "../../../base/untrusted-names.ts";
import { getEvictionPolicy } from "../../../cluster/checks/memory-checks.ts";
import { formatList } from "../../../cluster/cluster-view.ts";
import { canEvictKeys, formatMemorySettings } from "../../../cluster/resources/eviction.ts";
import { findHostMemoryShortage } from "../../../cluster/resources/host-memory.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { isCacheByDesign } from "../../../config/topology.ts";
import { MAX_LARGE_KEYS } from "../../../cluster/key-groups/key-census.ts";
import { describeMemoryCause } from "../../../cluster/resources/memory-culprits.ts";
import { getMemoryCure } from "../../../cluster/resources/memory-cure.ts";
import { checkEachHost } from "./doctor-multi-host-checks.ts";
import { isRecent } from "./relative-time.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import { HOUR_MS, formatBytes, pluralize } from "../../../base/units.ts";

/** The fraction of a memory limit above which it counts as full. */
const MAX_MEMORY_FRACTION = 0.8;
const BIG_KEY_BYTES = 10 * 2 ** 20;
const FRAGMENTATION_THRESHOLD = { ratio: 1.4, bytes: 32 * 2 ** 20 };

/**
 * Checks for memory limits that are missing or exceed the host's memory, fragmentation, big keys, and evicted keys
 * or clients.
 */
export function diagnoseMemory(ctx: DoctorContext): DoctorFinding[] {
  return [
    ...checkEachHost(ctx, checkTotalMaxMemory),
    ...checkMissingMaxMemory(ctx),
    ...ctx.nodes.map(checkFragmentation),
    ...checkKeyEviction(ctx),
    checkEvictableJobQueues(ctx),
    checkBigKeys(ctx),
    ...ctx.nodes.map((node) => checkEvictedClients(ctx, node)),
  ].filter((each) => each !== null);
}

function checkTotalMaxMemory({ topology, nodes, diagnostics }: DoctorContext): DoctorFinding | null {
  // In a pod, the memory is that of the supervisor's Kubernetes node, which need not run any data node.
  if (RUNTIME_TRAITS[topology.runtime].spansHosts && diagnostics.hosts === undefined) return null;
  const { memoryBytes } = diagnostics.host;
  const limits = nodes.map(({ status }) => status.maxMemoryBytes || (status.memoryBytes ?? 0));
  const shortage = findHostMemoryShortage(limits, memoryBytes);
  if (memoryBytes === null || shortage === null) return null;
  return createDoctorFinding("MEMORY_OVERCOMMITTED", "warning", null, {
    message: shortage.message,
    action: advise`${shortage.advice}, then run ${APPLY_CONFIG}`,
    evidence: {
      maxmemorySumBytes: limits.reduce((sum, bytes) => sum + bytes, 0),
      hostMemoryBytes: memoryBytes,
      neededBytes: shortage.neededBytes,
    },
  });
}

function checkMissingMaxMemory({ nodes }: DoctorContext): DoctorFinding[] {
  return nodes
    .filter(({ status }) => status.maxMemoryBytes === 0)
    .map(({ id }) =>
      createDoctorFinding("MEMORY_OVERCOMMITTED", "info", id, {
        message: `${id} has no maxmemory limit, so it can use all of the host's memory`,
        action: advise`set maxmemory under ${setting("redis.config")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
        risk: "when memory runs out, the kernel kills the node instead of Redis rejecting writes",
        evidence: { maxmemory: 0 },
      }),
    );
}

/**
 * Reports fragmentation based on the allocator's metrics only. The RSS-based ratio is misleading for small or
 * swapped processes.
 */
function checkFragmentation({
  id,
  status,
  diagnostics: { metrics },
}: DoctorNodeContext): DoctorFinding | null {
  const ratio = metrics["allocator_frag_ratio"] ?? 0;
  const wasted = metrics["allocator_frag_bytes"] ?? 0;
  if (ratio < FRAGMENTATION_THRESHOLD.ratio || wasted < FRAGMENTATION_THRESHOLD.bytes) return null;
  const switchoverStep = status.role === "master" ? advise`${vedette`switchover`}, then ` : "";
  return createDoctorFinding("FRAGMENTED", "warning", id, {
    message: `${id} wastes ${formatBytes(wasted)} of memory due to fragmentation (ratio ${ratio})`,
    action: advise`run ${switchoverStep}${vedette`restart ${id}`}; if fragmentation returns, set activedefrag yes under ${setting("redis.config")} (requires a Redis build with the bundled jemalloc)`,
    evidence: { allocatorFragRatio: ratio, allocatorFragBytes: wasted },
  });
}

/**
 * Reports clients that Redis evicted in the last hour, as logged by `evictClients`. Ignores those that the
 * current `maxmemory-clients` would allow.
 */
function checkEvictedClients(
  { now }: DoctorContext,
  { id, diagnostics: { log, settings, metrics } }: DoctorNodeContext,
): DoctorFinding | null {
  const limit = getClientMemoryLimit(settings);
  const isNearLimit = (metrics["mem_clients_normal"] ?? 0) > MAX_MEMORY_FRACTION * limit;
  const evicted = log.flatMap(({ time, message }) => {
    const [, from = "", usedBytes, user = ""] =
      // allow-text-match: a log line of Redis
      /^Evicting client: .*\baddr=(\S+) .*\btot-mem=(\d+).* user=(\S+)/.exec(message) ?? [];
    const isRelevant =
      usedBytes !== undefined && isRecent(time, HOUR_MS, now) && (isNearLimit || Number(usedBytes) > limit);
    return isRelevant ? [{ from, user, usedBytes: Number(usedBytes) }] : [];
  });
  const [largest] = evicted.toSorted((one, other) => other.usedBytes - one.usedBytes);
  if (largest === undefined) return null;
  const { from, user, usedBytes } = largest;
  return createDoctorFinding("CLIENTS_EVICTED", "warning", id, {
    message: `${id} evicted ${evicted.length} ${evicted.length === 1 ? "client" : "clients"} in the last hour: the memory limit for all clients is ${formatBytes(limit)} (maxmemory-clients), and user ${user} from ${from} used ${formatBytes(usedBytes)}`,
    action: advise`if this usage is expected, raise maxmemory-clients under ${setting("redis.config")} in ${CONFIG_FILE} (for example to 50%), then run ${APPLY_CONFIG}`,
    evidence: { evictedClients: evicted.length, limitBytes: limit, largestClientBytes: usedBytes },
  });
}

/** Returns `maxmemory-clients` in bytes, or Infinity if there is no limit. */
function getClientMemoryLimit({
  maxmemory,
  "maxmemory-clients": clients = "0",
}: Record<string, string>): number {
  const percent = /^(\d+)%$/.exec(clients)?.[1];
  const limit = percent === undefined ? Number(clients) : (Number(percent) / 100) * Number(maxmemory);
  return limit > 0 ? limit : Infinity;
}

/** Any node counts, because a replica evicts keys once it is promoted. */
function checkEvictableJobQueues({ nodes }: DoctorContext): DoctorFinding | null {
  const frameworks = nodes.flatMap(({ diagnostics }) => diagnostics.jobQueues ?? []);
  const evicting = nodes.find(({ status }) => canEvictKeys(status));
  if (frameworks.length === 0 || evicting === undefined) return null;
  return createDoctorFinding("JOBS_EVICTABLE", "warning", null, {
    message: `the cluster has job queues of ${formatList(frameworks)}, but evicts keys when memory is full (${formatMemorySettings(evicting.status)})`,
    action: advise`set ${setting("profile", "store")} in ${CONFIG_FILE}, remove any other maxmemory-policy there, then run ${APPLY_CONFIG}`,
    evidence: { frameworks: frameworks.join(", ") },
  });
}

function checkKeyEviction({ topology, snapshot, nodes, view }: DoctorContext): DoctorFinding[] {
  return nodes
    .filter(({ status, diagnostics: { rates } }) => status.role === "master" && (rates?.evicted ?? 0) > 0)
    .flatMap(({ id, status, diagnostics: { rates } }) => {
      const policy = getEvictionPolicy(view, id);
      const evictsAnyKey = policy.startsWith("allkeys-");
      if (evictsAnyKey && isCacheByDesign(topology)) return [];
      const cause = describeMemoryCause(snapshot);
      return createDoctorFinding("KEYS_EVICTED", evictsAnyKey ? "info" : "warning", id, {
        message: `${id} is evicting ${Math.ceil(rates?.evicted ?? 0)} keys per second to stay below maxmemory ${formatBytes(status.maxMemoryBytes ?? 0)} (${policy})${cause === null ? "" : `; ${cause}`}`,
        action: advise`${getMemoryCure(topology, snapshot)}; if keys must never be evicted, set ${setting("profile", "store")}`,
        evidence: { evictedPerSecond: Math.ceil(rates?.evicted ?? 0), policy },
      });
    });
}

function checkBigKeys({ diagnostics }: DoctorContext): DoctorFinding | null {
  const bigKeys = diagnostics.largeKeys.filter(({ bytes }) => bytes >= BIG_KEY_BYTES);
  const [biggest] = bigKeys;
  if (biggest === undefined) return null;
  const count = `${bigKeys.length === MAX_LARGE_KEYS ? "at least " : ""}${pluralize(bigKeys.length, "key")}`;
  return createDoctorFinding("BIG_KEYS", "info", null, {
    message: `the last key census found ${count} larger than ${formatBytes(BIG_KEY_BYTES)}; the largest is the ${biggest.type} "${shortenName(biggest.name)}" in db ${biggest.database} (${formatBytes(biggest.bytes)})`,
    action: advise`list them with ${vedette`top`}; split big keys into several smaller keys, and use UNLINK to delete them`,
    evidence: { bigKeys: bigKeys.length, biggestBytes: biggest.bytes },
  });
}
