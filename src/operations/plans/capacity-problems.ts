import prettyBytes from "pretty-bytes";
import { listed } from "../../cluster/view.ts";
import { freeWords, type FreeMemory } from "../../runtimes/free-memory.ts";
import type { DataRoom } from "../../runtimes/node-data.ts";
import { maxMemoryOf, type NodeId, type RedisNode } from "../../topology/model.ts";
import { databasesOf } from "./load-settings.ts";

/** A server that has loaded it, its copies while it saves and its replicas' buffers. */
const MEMORY_FACTOR = 1.1;
/** The new files, and what Redis makes of them at its first rewrite; the old ones stay. */
const DISK_FACTOR = 2;

/** The capacity that a data set takes of the server that loads it. */
export interface DataSize {
  /** Of a server that has loaded it. */
  memoryBytes: number;
  rdbBytes: number;
  /** As many as there are up to the last one that has a key. */
  databases: number;
}

export interface Machine {
  /** Free by the time it is loaded, for all nodes together. */
  memory: FreeMemory;
  /** None where the cluster never ran: there may be no place to measure yet. */
  rooms: ReadonlyMap<NodeId, DataRoom>;
}

/** Why a data set would not fit: into the databases, `maxmemory`, the machine's memory, or the disks. One sentence each. */
export function capacityProblems(nodes: readonly RedisNode[], machine: Machine, size: DataSize): string[] {
  return [
    ...limitProblems(nodes, size),
    ...tooLittleMemory(nodes, machine, size),
    ...fullDisks(machine, size),
  ];
}

/** Returns the subset of `capacityProblems` that configured limits cause: `databases` and `maxmemory`. */
export function limitProblems(nodes: readonly RedisNode[], size: DataSize): string[] {
  return [...tooFewDatabases(nodes, size), ...tooSmall(nodes, size)];
}

/** A server ends at the first key of a database that it does not have. */
function tooFewDatabases(nodes: readonly RedisNode[], { databases }: DataSize): string[] {
  const few = nodes.filter((node) => databasesOf(node) < databases);
  const [first] = few;
  if (first === undefined) return [];
  const names = listed(few.map(({ id }) => id));
  return [
    `the data has keys in db${databases - 1}, and the last database of ${names} is db${databasesOf(first) - 1} (redis.config.databases: ${databases} is enough)`,
  ];
}

function tooSmall(nodes: readonly RedisNode[], { memoryBytes }: DataSize): string[] {
  const small = nodes.filter((node) => {
    const limit = maxMemoryOf(node);
    return limit > 0 && memoryBytes > limit;
  });
  const [first] = small;
  if (first === undefined) return [];
  const names = listed(small.map(({ id }) => id));
  return [
    `the data takes ${prettyBytes(memoryBytes)} of memory, and maxmemory of ${names} is ${prettyBytes(maxMemoryOf(first))}`,
  ];
}

/** All nodes of a topology share one machine. */
function tooLittleMemory(
  { length }: readonly RedisNode[],
  machine: Machine,
  { memoryBytes }: DataSize,
): string[] {
  const needed = memoryBytes * length * MEMORY_FACTOR;
  if (needed <= machine.memory.bytes) return [];
  return [`${length} nodes take ${prettyBytes(needed)} of memory with it, and ${freeWords(machine.memory)}`];
}

function fullDisks({ rooms }: Machine, { rdbBytes }: DataSize): string[] {
  const disks = new Map<string, { nodes: NodeId[]; freeBytes: number }>();
  for (const [id, { disk, freeBytes }] of rooms)
    disks.set(disk, { nodes: [...(disks.get(disk)?.nodes ?? []), id], freeBytes });
  return [...disks.values()].flatMap(({ nodes, freeBytes }) => {
    const needed = rdbBytes * DISK_FACTOR * nodes.length;
    if (freeBytes >= needed) return [];
    return [
      `the disk of ${listed(nodes)} has ${prettyBytes(freeBytes)} free, and ${prettyBytes(needed)} are needed`,
    ];
  });
}
