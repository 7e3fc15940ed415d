import { statfs } from "node:fs/promises";
import prettyBytes from "pretty-bytes";
import { VedetteError } from "../../errors.ts";
import { memoryInfo } from "../../redis/info.ts";
import type { RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import type { BackupStore } from "./store/store.ts";
import { askInfo } from "../../redis/client.ts";

/** Left free on a disk, for whoever else writes there: bytes. */
const RESERVE = 16 * 1024 * 1024;

/** Refuses when the node's own disk or the store could not take as much as the data is in memory; an RDB rarely is larger. */
export async function assertRoom(
  ctx: Context,
  node: RedisNode,
  store: BackupStore,
  doing: string,
): Promise<void> {
  const info = await withNode(ctx, node, (redis) => askInfo(redis, "memory"));
  const needed = memoryInfo(info).usedBytes ?? 0;
  refuse(doing, `the disk of ${node.id}`, (await ctx.runtime.data.room(node.id)).freeBytes, needed);
  refuse(doing, store.place, await store.room(), needed);
}

/** Bytes that may be written to a directory of this machine: the nodes beside us need its disk, too. */
export async function roomHere(dir: string): Promise<number> {
  const { bavail, bsize } = await statfs(dir);
  return Math.max(0, bavail * bsize - RESERVE);
}

/** Refuses to unpack what would not fit. `bytes` is what its manifest says, which may be anything. */
export async function assertRoomHere(dir: string, bytes: number, doing: string): Promise<void> {
  const room = await roomHere(dir);
  if (bytes <= room) return;
  throw new VedetteError(
    `${doing}: unpacked it has ${prettyBytes(bytes)}, and ${dir} has room for ${prettyBytes(room)}`,
    { next: "make room there, or do it on another machine" },
  );
}

function refuse(doing: string, place: string, free: number | null, needed: number): void {
  if (free === null || free >= needed + RESERVE) return;
  throw new VedetteError(
    `${doing}: ${place} has ${prettyBytes(free)} free, and the backup may take ${prettyBytes(needed)} and is to leave ${prettyBytes(RESERVE)}`,
    { next: "make room (vedette backup prune), or back up to another place with --to" },
  );
}
