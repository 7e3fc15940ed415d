import { statfs } from "node:fs/promises";
import prettyBytes from "pretty-bytes";
import { VedetteError } from "../../errors.ts";
import { getMemoryInfo } from "../../redis/info.ts";
import type { RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import type { BackupStore } from "./store/store.ts";
import { queryInfo } from "../../redis/client.ts";

/** Left free on a disk, for whoever else writes there: bytes. */
const RESERVED_BYTES = 16 * 1024 * 1024;

/** Refuses when the node's own disk or the store could not take as much as the data is in memory; an RDB rarely is larger. */
export async function assertSpaceForBackup(
  ctx: Context,
  node: RedisNode,
  store: BackupStore,
  action: string,
): Promise<void> {
  const info = await withNode(ctx, node, (redis) => queryInfo(redis, "memory"));
  const needed = getMemoryInfo(info).usedBytes ?? 0;
  assertFreeSpace(
    action,
    `the disk of ${node.id}`,
    (await ctx.runtime.data.getDiskUsage(node.id)).freeBytes,
    needed,
  );
  assertFreeSpace(action, store.place, await store.getFreeBytes(), needed);
}

/** Bytes that may be written to a directory of this machine: the nodes beside us need its disk, too. */
export async function getUsableLocalBytes(dir: string): Promise<number> {
  const { bavail, bsize } = await statfs(dir);
  return Math.max(0, bavail * bsize - RESERVED_BYTES);
}

/** Refuses to unpack what would not fit. `bytes` is what its manifest says, which may be anything. */
export async function assertLocalFreeSpace(dir: string, bytes: number, action: string): Promise<void> {
  const usableBytes = await getUsableLocalBytes(dir);
  if (bytes <= usableBytes) return;
  throw new VedetteError(
    `${action}: unpacked it has ${prettyBytes(bytes)}, and ${dir} has room for ${prettyBytes(usableBytes)}`,
    { next: "make room there, or do it on another machine" },
  );
}

function assertFreeSpace(action: string, location: string, free: number | null, needed: number): void {
  if (free === null || free >= needed + RESERVED_BYTES) return;
  throw new VedetteError(
    `${action}: ${location} has ${prettyBytes(free)} free, and the backup may take ${prettyBytes(needed)} and is to leave ${prettyBytes(RESERVED_BYTES)}`,
    { next: "make room (vedette backup prune), or back up to another place with --to" },
  );
}
