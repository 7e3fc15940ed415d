import prettyBytes from "pretty-bytes";
import { formatList } from "../../cluster/view.ts";
import { describeFreeMemory, type FreeMemory } from "../../runtimes/free-memory.ts";
import type { DataDiskUsage } from "../../runtimes/node-data.ts";
import { getMaxMemory, type NodeId, type RedisNode } from "../../topology/model.ts";
import { getDatabaseCount } from "./load-settings.ts";

/** A server that has loaded it, its copies while it saves and its replicas' buffers. */
const MEMORY_FACTOR = 1.1;
/** The new files, and what Redis makes of them at its first rewrite; the old ones stay. */
const DISK_FACTOR = 2;

/** The capacity that a data set takes of the server that loads it. */
export interface DataSetSize {
  /** Of a server that has loaded it. */
  memoryBytes: number;
  rdbBytes: number;
  /** As many as there are up to the last one that has a key. */
  databases: number;
}

export interface HostCapacity {
  /** Free by the time it is loaded, for all nodes together. */
  memory: FreeMemory;
  /** None where the cluster never ran: there may be no place to measure yet. */
  diskSpace: ReadonlyMap<NodeId, DataDiskUsage>;
}

/** Why a data set would not fit: into the databases, `maxmemory`, the machine's memory, or the disks. One sentence each. */
export function findCapacityProblems(
  nodes: readonly RedisNode[],
  host: HostCapacity,
  size: DataSetSize,
): string[] {
  return [
    ...findConfigLimitProblems(nodes, size),
    ...checkHostMemory(nodes, host, size),
    ...checkDiskSpace(host, size),
  ];
}

/** Returns the subset of `capacityProblems` that configured limits cause: `databases` and `maxmemory`. */
export function findConfigLimitProblems(nodes: readonly RedisNode[], size: DataSetSize): string[] {
  return [...checkDatabaseCount(nodes, size), ...checkMaxMemory(nodes, size)];
}

/** A server ends at the first key of a database that it does not have. */
function checkDatabaseCount(nodes: readonly RedisNode[], { databases }: DataSetSize): string[] {
  const affected = nodes.filter((node) => getDatabaseCount(node) < databases);
  const [first] = affected;
  if (first === undefined) return [];
  const names = formatList(affected.map(({ id }) => id));
  return [
    `the data has keys in db${databases - 1}, and the last database of ${names} is db${getDatabaseCount(first) - 1} (redis.config.databases: ${databases} is enough)`,
  ];
}

function checkMaxMemory(nodes: readonly RedisNode[], { memoryBytes }: DataSetSize): string[] {
  const affected = nodes.filter((node) => {
    const limit = getMaxMemory(node);
    return limit > 0 && memoryBytes > limit;
  });
  const [first] = affected;
  if (first === undefined) return [];
  const names = formatList(affected.map(({ id }) => id));
  return [
    `the data takes ${prettyBytes(memoryBytes)} of memory, and maxmemory of ${names} is ${prettyBytes(getMaxMemory(first))}`,
  ];
}

/** All nodes of a topology share one machine. */
function checkHostMemory(
  { length }: readonly RedisNode[],
  host: HostCapacity,
  { memoryBytes }: DataSetSize,
): string[] {
  const needed = memoryBytes * length * MEMORY_FACTOR;
  if (needed <= host.memory.bytes) return [];
  return [
    `${length} nodes take ${prettyBytes(needed)} of memory with it, and ${describeFreeMemory(host.memory)}`,
  ];
}

function checkDiskSpace({ diskSpace }: HostCapacity, { rdbBytes }: DataSetSize): string[] {
  const disks = new Map<string, { nodes: NodeId[]; freeBytes: number }>();
  for (const [id, { disk, freeBytes }] of diskSpace)
    disks.set(disk, { nodes: [...(disks.get(disk)?.nodes ?? []), id], freeBytes });
  return [...disks.values()].flatMap(({ nodes, freeBytes }) => {
    const needed = rdbBytes * DISK_FACTOR * nodes.length;
    if (freeBytes >= needed) return [];
    return [
      `the disk of ${formatList(nodes)} has ${prettyBytes(freeBytes)} free, and ${prettyBytes(needed)} are needed`,
    ];
  });
}
