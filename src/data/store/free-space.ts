import prettyBytes from "pretty-bytes";
import { RESERVED_DISK_BYTES, readFreeBytes } from "../../base/disk-space.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { getMemoryInfo } from "../../redis/info.ts";
import type { RedisNode } from "../../config/topology.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import type { BackupStore } from "./backup-store.ts";
import { getReservedBytes } from "./store-space.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { queryInfo } from "../../redis/connection.ts";

/**
 * Throws if the node's disk or the backup store has less free space than the node's memory usage. An RDB file
 * is rarely larger than that.
 *
 * @param storeReserveBytes what must stay free in the store afterward
 */
export async function assertSpaceForBackup(
  ctx: Context,
  node: RedisNode,
  store: BackupStore,
  action: string,
  storeReserveBytes: number = RESERVED_DISK_BYTES,
): Promise<void> {
  const info = await withNodeConnection(ctx, node, (redis) => queryInfo(redis, "memory"));
  const needed = getMemoryInfo(info).usedBytes ?? 0;
  assertFreeSpace(
    action,
    `the disk of ${node.id}`,
    (await ctx.runtime.data.getDiskUsage(node.id)).freeBytes,
    needed,
  );
  assertFreeSpace(action, store.location, await store.getFreeBytes(), needed, storeReserveBytes);
}

/** Returns the store's free bytes minus those that the nodes on its disk need, or null if the store has no limit. */
export async function measureSpareBytes(ctx: Context, store: BackupStore): Promise<number | null> {
  const freeBytes = await store.getFreeBytes();
  if (freeBytes === null) return null;
  return freeBytes - (await getReservedBytes(ctx.topology, await observeCluster(ctx), store));
}

/**
 * Returns how many bytes may be written to a local directory, after a reserve for the nodes that share the
 * disk.
 */
export async function getUsableLocalBytes(dir: string): Promise<number> {
  return Math.max(0, (await readFreeBytes(dir)) - RESERVED_DISK_BYTES);
}

/**
 * Throws if a local directory has too little free space to unpack a backup.
 *
 * @param bytes the unpacked size according to the manifest, which is untrusted
 */
export async function assertLocalFreeSpace(dir: string, bytes: number, action: string): Promise<void> {
  const usableBytes = await getUsableLocalBytes(dir);
  if (bytes <= usableBytes) return;
  throw new VedetteError(
    `${action}: the unpacked data needs ${prettyBytes(bytes)}, but only ${prettyBytes(usableBytes)} is available in ${dir}`,
    { next: "free up disk space there, or run the command on another host" },
  );
}

function assertFreeSpace(
  action: string,
  location: string,
  free: number | null,
  needed: number,
  reserve: number = RESERVED_DISK_BYTES,
): void {
  if (free === null || free >= needed + reserve) return;
  throw new VedetteError(
    `${action}: ${location} has ${prettyBytes(free)} free, but the backup needs up to ${prettyBytes(needed)} plus a reserve of ${prettyBytes(reserve)}`,
    {
      next: advise`free up disk space (${vedette`backup prune`} or ${vedette`backup delete ID`}), or back up to another location with --store`,
    },
  );
}
