import { stat } from "node:fs/promises";
import { VedetteError } from "../../base/errors.ts";
import { advise, APPLY_CONFIG, setting } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { Topology } from "../../config/topology.ts";
import type { BackupStore } from "./backup-store.ts";

/** By default, an AOF grows to this size before Redis rewrites it (`auto-aof-rewrite-min-size`). */
const MIN_AOF_BYTES = 64 * 1024 * 1024;

/** The archive would take disk space that the nodes need. */
export class StoreFullError extends VedetteError {}

interface ArchiveTarget {
  ctx: { topology: Topology };
  snapshot: Snapshot;
  store: BackupStore;
  action: string;
  backlogBytes?: number;
}

/**
 * Checks that a file leaves room for the nodes that may share the store's disk.
 *
 * @param bytes the size of the file before compression
 * @returns the bytes that must stay free
 * @throws {StoreFullError} if the file does not fit
 */
export async function assertStoreSpace(
  { ctx, snapshot, store, action, backlogBytes = 0 }: ArchiveTarget,
  bytes: number,
): Promise<number> {
  const freeBytes = await store.getFreeBytes();
  if (freeBytes === null) return 0;
  // The nodes release their backlog only once it is stored, so it would otherwise block the store for good.
  const releasedBytes = backlogBytes * (await countNodesOnDisk(ctx.topology, store.location));
  const reservedBytes = Math.max(
    MIN_AOF_BYTES,
    (await getReservedBytes(ctx.topology, snapshot, store)) - releasedBytes,
  );
  if (freeBytes >= bytes + reservedBytes) return reservedBytes;
  throw new StoreFullError(
    `${action}: ${store.location} has ${formatBytes(freeBytes)} free, but the next file needs up to ${formatBytes(bytes)}, and ${formatBytes(reservedBytes)} must stay free for the nodes and for backups`,
    {
      next: advise`free up disk space there, or set ${setting("backup.s3")} and run ${APPLY_CONFIG}; a lower ${setting("backup.archiveRetention")} helps only if newer chains cover that period, because the archive deletes whole chains`,
    },
  );
}

/**
 * Returns the bytes that must stay free in a store. Each node on its disk needs its data size for its AOF to grow, and as much
 * again for the rewrite. That is also enough for a backup.
 */
export async function getReservedBytes(
  topology: Topology,
  { nodes }: Snapshot,
  store: BackupStore,
): Promise<number> {
  const dataBytes = Math.max(MIN_AOF_BYTES, ...nodes.map(({ memoryBytes }) => memoryBytes ?? 0));
  return 2 * dataBytes * Math.max(1, await countNodesOnDisk(topology, store.location));
}

/** Counts the nodes that are not known to use another disk than `dir`. */
async function countNodesOnDisk({ runtime, redis }: Topology, dir: string): Promise<number> {
  if (RUNTIME_TRAITS[runtime].spansHosts) return 1;
  const findDevice = async (path: string) => (await stat(path).catch(() => null))?.dev ?? null;
  const device = await findDevice(dir);
  const devices = await Promise.all(redis.nodes.map(({ dataDir }) => findDevice(dataDir)));
  return devices.filter((each) => each === null || each === device).length;
}
