import prettyBytes from "pretty-bytes";
import { formatList } from "../../cluster/cluster-view.ts";
import { describeFreeMemory, type FreeMemory } from "../../base/free-memory.ts";
import type { DataDiskUsage } from "../../runtimes/interface/node-data.ts";
import { getDirectiveValue, getMaxMemory, type NodeId, type RedisNode } from "../../config/topology.ts";
import { getDatabaseCount } from "../../data/scratch/load-settings.ts";
import { parseSize } from "../../base/units.ts";
import { getMemorySettings } from "../../cluster/resources/eviction.ts";

/**
 * Memory needed per node, as a multiple of the loaded data size. The margin covers copy-on-write during saves
 * and the replica output buffers.
 */
const MEMORY_FACTOR = 1.1;
/**
 * Disk space needed per node, as a multiple of the RDB size: the new files plus the output of the first
 * rewrite. The old files are kept.
 */
const DISK_FACTOR = 2;
/** Memory for the connections of the replicas, the Sentinels and the supervisor, and for their statistics (bytes). */
const CONNECTION_BYTES = 2 * 2 ** 20;

/** The resources that a data set requires on the server that loads it. */
export interface DataSetSize {
  /** Memory used by a server that has loaded the data set. */
  memoryBytes: number;
  rdbBytes: number;
  /** Number of databases needed: the highest index that has a key, plus one. */
  databases: number;
  /** The `databases` setting of a source that still takes writes, which an adoption must match. */
  sourceDatabases?: number;
}

export interface HostCapacity {
  /** The memory available at the time the data is loaded: to all nodes together, or on each entry in `hosts`. */
  memory: FreeMemory | { byHost: ReadonlyMap<string, FreeMemory> };
  /** The disk space of each node that could be measured. */
  diskSpace: ReadonlyMap<NodeId, DataDiskUsage>;
}

/**
 * Checks a data set against the number of databases, `maxmemory`, the host's memory and the disks. Returns
 * one message for each limit that it exceeds.
 */
export function findCapacityProblems(
  nodes: readonly RedisNode[],
  host: HostCapacity,
  size: DataSetSize,
): string[] {
  return [
    ...findConfigLimitProblems(nodes, size),
    ...checkMemoryOverhead(nodes, size),
    ...checkHostMemory(nodes, host, size),
    ...checkDiskSpace(host, size),
  ];
}

/** Returns the subset of `findCapacityProblems` that configured limits cause: `databases` and `maxmemory`. */
export function findConfigLimitProblems(nodes: readonly RedisNode[], size: DataSetSize): string[] {
  return [...checkDatabaseCount(nodes, size), ...checkMaxMemory(nodes, size)];
}

/**
 * Reports the nodes that have too few databases. A server exits when it loads a key for a database that it
 * does not have.
 */
function checkDatabaseCount(
  nodes: readonly RedisNode[],
  { databases, sourceDatabases = 0 }: DataSetSize,
): string[] {
  const affected = nodes.filter((node) => getDatabaseCount(node) < databases);
  const [first] = affected;
  if (first === undefined) return [];
  const names = formatList(affected.map(({ id }) => id));
  return [
    `the data has keys in db${databases - 1}, but the highest database on ${names} is db${getDatabaseCount(first) - 1} (set redis.config.databases to at least ${Math.max(databases, sourceDatabases)})`,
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
    `the data needs ${prettyBytes(memoryBytes)} of memory, but maxmemory on ${names} is ${prettyBytes(getMaxMemory(first))}`,
  ];
}

/**
 * Reports the nodes on which the data fits `maxmemory` only until the replication backlog has filled. They would then
 * reject writes or evict keys.
 */
function checkMemoryOverhead(nodes: readonly RedisNode[], { memoryBytes }: DataSetSize): string[] {
  // Without the margin, a full cache can restore its own backup.
  const getOverhead = (node: RedisNode) =>
    getBacklogBytes(node) + (getMemorySettings(node).evictionPolicy === "noeviction" ? CONNECTION_BYTES : 0);
  const affected = nodes.filter(
    (node) =>
      memoryBytes <= getMaxMemory(node) &&
      getMaxMemory(node) > 0 &&
      memoryBytes + getOverhead(node) > getMaxMemory(node),
  );
  const [first] = affected;
  if (first === undefined) return [];
  const names = formatList(affected.map(({ id }) => id));
  return [
    `the data needs ${prettyBytes(memoryBytes)} of memory and replication needs ${prettyBytes(getOverhead(first))} more, but maxmemory on ${names} is ${prettyBytes(getMaxMemory(first))} (raise it, or lower repl-backlog-size)`,
  ];
}

function getBacklogBytes(node: RedisNode): number {
  return parseSize(getDirectiveValue(node, "repl-backlog-size") ?? "0") ?? 0;
}

/** Checks that each entry in `hosts` has enough memory for its node, or else that this host has enough for all. */
function checkHostMemory(
  nodes: readonly RedisNode[],
  { memory }: HostCapacity,
  { memoryBytes }: DataSetSize,
): string[] {
  const { length } = nodes;
  const perNode = memoryBytes * MEMORY_FACTOR + Math.max(...nodes.map(getBacklogBytes));
  if ("byHost" in memory) {
    return [...memory.byHost]
      .filter(([, free]) => free.bytes < perNode)
      .map(
        ([name, free]) =>
          `host ${name} needs ${prettyBytes(perNode)} of memory for this data, but ${describeFreeMemory(free)}`,
      );
  }
  const needed = perNode * length;
  if (needed <= memory.bytes) return [];
  return [
    `${length} nodes need ${prettyBytes(needed)} of memory for this data, but ${describeFreeMemory(memory)}`,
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
      `the disk of ${formatList(nodes)} has ${prettyBytes(freeBytes)} free, but the data needs ${prettyBytes(needed)}`,
    ];
  });
}
