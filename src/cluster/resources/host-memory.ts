import { advise, CONFIG_FILE, setting, type Advice } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import { getMaxMemory, type RedisNode } from "../../config/topology.ts";

/** Copy-on-write can double a node's memory during a save or a full resync. */
const NODE_FACTOR = 2;
/** The temporary server that verifies a backup holds one more copy of the data. */
const TEMPORARY_SERVER_FACTOR = 1.1;

/** A host that has less memory than its data nodes need. */
export interface HostMemoryShortage {
  message: string;
  advice: Advice;
  neededBytes: number;
}

/**
 * Applies the sizing rule of docs/guides/production.md to one host. Returns null if the host has enough memory, or if its
 * size is unknown.
 *
 * @param limits the `maxmemory` of each data node on the host, in bytes
 */
export function findHostMemoryShortage(
  limits: readonly number[],
  hostBytes: number | null,
): HostMemoryShortage | null {
  const totalBytes = limits.reduce((sum, bytes) => sum + bytes, 0);
  const neededBytes = Math.ceil(NODE_FACTOR * totalBytes + TEMPORARY_SERVER_FACTOR * Math.max(0, ...limits));
  if (hostBytes === null || neededBytes <= hostBytes) return null;
  const perNodeMb = Math.floor(hostBytes / (NODE_FACTOR * limits.length + TEMPORARY_SERVER_FACTOR) / 2 ** 20);
  return {
    message: `the host has ${formatBytes(hostBytes)} of memory, but needs ${formatBytes(neededBytes)} for a total maxmemory of ${formatBytes(totalBytes)}: a save can double each node's memory, and verifying a backup loads one more copy`,
    advice: advise`add memory, or set maxmemory to ${perNodeMb}mb or less under ${setting("redis.config")} in ${CONFIG_FILE}`,
    neededBytes,
  };
}

/** Like `findHostMemoryShortage`, for the limits that the configuration gives to the nodes of one host. */
export function findConfiguredMemoryShortage(
  nodes: readonly RedisNode[],
  hostBytes: number | null,
): HostMemoryShortage | null {
  return findHostMemoryShortage(nodes.map(getMaxMemory), hostBytes);
}
