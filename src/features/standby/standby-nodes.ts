import { VedetteError } from "../../base/errors.ts";
import type { Address } from "../../cluster/snapshot.ts";
import type { Release } from "../../cluster/versions/version-compatibility.ts";
import { getDirectiveValue, type RedisNode } from "../../config/topology.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { readRedisCommandTable } from "../../redis/command-table.ts";
import { queryInfo } from "../../redis/connection.ts";
import {
  getKeyspaceInfo,
  getMemoryInfo,
  getPersistenceInfo,
  getReplicationInfo,
  getServerInfo,
  getStatsInfo,
} from "../../redis/info.ts";
import { classifyUpstream, type StandbyNode } from "./plan-feeding.ts";
import type { CommandRules } from "./screen-commands.ts";

/** What the feeder reads from a node. */
export interface NodeReading extends Omit<StandbyNode, "position"> {
  /** Null on a master. */
  replicaOf: Address | null;
  replId: string;
  offset: number;
  /** True if it has rejected a command from its master. */
  hasDiverged: boolean;
  /** The memory that counts toward `maxmemory`. */
  usedBytes: number;
  maxMemoryBytes: number;
  server: Release;
}

/** Queries the data nodes, and leaves out those that do not reply. */
export async function readNodes(ctx: Context): Promise<NodeReading[]> {
  const readings = await Promise.allSettled(ctx.topology.redis.nodes.map((node) => readNode(ctx, node)));
  return readings.flatMap((reading) => (reading.status === "fulfilled" ? [reading.value] : []));
}

async function readNode(ctx: Context, node: RedisNode): Promise<NodeReading> {
  const info = await withNodeConnection(ctx, node, (redis) => queryInfo(redis));
  const { masterHost: host, masterPort: port, ...replication } = getReplicationInfo(info);
  const memory = getMemoryInfo(info);
  const replicaOf = replication.role === "master" ? null : { host: host ?? "", port: port ?? 0 };
  return {
    id: node.id,
    replicaOf,
    upstream: replicaOf === null ? node.id : classifyUpstream(ctx.topology, replicaOf),
    link: replication.syncing === true ? "sync" : replication.linkUp === true ? "up" : "down",
    isLoading: getPersistenceInfo(info).loading === true,
    hasKeys: Object.keys(getKeyspaceInfo(info)).length > 0,
    replId: replication.replId ?? "",
    offset: replication.replicaOffset ?? 0,
    hasDiverged: (getStatsInfo(info).rejectedCommands ?? 0) > 0,
    usedBytes: (memory.usedBytes ?? 0) - (memory.uncountedBytes ?? 0),
    maxMemoryBytes: memory.maxBytes ?? 0,
    server: getServerInfo(info),
  };
}

/** Asks a node which commands it accepts. */
export async function readCommandRules(ctx: Context, node: RedisNode): Promise<CommandRules> {
  const table = await withNodeConnection(ctx, node, (redis) => readRedisCommandTable(redis, node.directives));
  return { table, databases: Number(getDirectiveValue(node, "databases") ?? 16) };
}

/**
 * Changes the master of a replica, and never demotes a master. A promotion disconnects all clients, so it cannot come
 * between the two commands on this connection.
 */
export function pointReplica(ctx: Context, id: string, { host, port }: Address): Promise<void> {
  return withNodeConnection(ctx, id, async (redis) => {
    if (getReplicationInfo(await queryInfo(redis, "replication")).role !== "replica")
      throw new VedetteError(`${id} is a master`);
    await redis.call("REPLICAOF", host, port);
  });
}
