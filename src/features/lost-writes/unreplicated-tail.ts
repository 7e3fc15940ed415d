import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { ignoreUnreachableBlob } from "../../state/cluster-store.ts";
import {
  isDivergenceSearchPending,
  isDivergenceHandled,
  readDivergencePoints,
  getSavedReplicationStreamBlob,
  type DivergencePoint,
} from "../../state/lost-writes-store.ts";
import { getTaskHardLinkDir, type DataFile } from "../../runtimes/node-data.ts";
import type { RedisNode } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";

/** The preserved data of a former master, which may contain writes that were never replicated. */
export interface UnreplicatedTail {
  node: RedisNode;
  divergence: DivergencePoint;
  /**
   * The node's preserved append-only files, under their original names. `UnreplicatedTail.preservedNames`
   * lists the stored names of all files to release afterward.
   */
  files: readonly DataFile[];
  preservedNames: readonly string[];
  /** The `EPOCH.` prefix under which the files are stored. */
  prefix: string;
  /** False if the node rejoined with a partial resync, which means that it had no unreplicated writes. */
  didFullResync: boolean;
}

/**
 * Returns whether a former master has done a full resync since the failover, or null if that is not known
 * yet.
 *
 * After a partial resync, a node keeps its old replication ID as its secondary ID
 * (replicationCacheMasterUsingMyself). A full resync clears the secondary ID (replicationAttachToNewMaster).
 */
export function hasFullyResynced(
  divergence: DivergencePoint,
  status: RedisStatus | undefined,
): boolean | null {
  if (divergence.didFullResync !== null) return divergence.didFullResync;
  if (status?.role !== "replica" || status.link !== "up" || !status.replId2) return null;
  return divergence.replId === null ? /^0+$/.test(status.replId2) : status.replId2 !== divergence.replId;
}

/**
 * Finds the unreplicated tails that are ready to be collected: the node is up and has rejoined, so its
 * preserved data is final.
 *
 * @throws {BlobUnreachableError} if an unreachable host may have the last writes of a node without AOF
 */
export async function findUnreplicatedTails(ctx: Context, snapshot: Snapshot): Promise<UnreplicatedTail[]> {
  const divergences = await readDivergencePoints(ctx.runtime.store);
  const tails: UnreplicatedTail[] = [];
  for (const node of ctx.topology.redis.nodes) {
    const status = snapshot.nodes.find((each) => each.node === node.id);
    if (status?.state !== "up") continue;
    const nodeDivergences = divergences.filter(({ from, to }) => from === node.id || to === node.id);
    const filesByEpoch = groupFilesByEpoch(
      await ctx.runtime.data.list(node.id, getTaskHardLinkDir("lost-writes")),
    );
    const epochsByDivergence = new Map<DivergencePoint, number[]>();
    for (const epoch of filesByEpoch.keys()) {
      // Files that were preserved while the failover was still in progress carry the previous epoch.
      const matching = nodeDivergences.findLast((each) => each.from === node.id && each.epoch <= epoch + 1);
      const divergence = matching ?? createUnknownDivergence(ctx, snapshot, node);
      epochsByDivergence.set(divergence, [...(epochsByDivergence.get(divergence) ?? []), epoch]);
    }
    for (const divergence of nodeDivergences)
      if (
        divergence.from === node.id &&
        !epochsByDivergence.has(divergence) &&
        (await hasUnreportedMemoryWrites(ctx, node, divergence))
      )
        epochsByDivergence.set(divergence, []);
    for (const [divergence, epochs] of epochsByDivergence) {
      if (nodeDivergences.includes(divergence) && isDivergenceSearchPending(divergence, ctx.clock.now()))
        continue;
      const isLast = divergence === nodeDivergences.at(-1) || !nodeDivergences.includes(divergence);
      // A node that was promoted again must have been a replica in between, even if no observation shows it.
      const didFullResync =
        hasFullyResynced(divergence, isLast ? status : undefined) ?? (isLast ? null : true);
      if (didFullResync === null) continue;
      // A node that was stopped before it rejoined has the same files preserved twice. The manifest is
      // preserved last, so it marks a complete set.
      const isComplete = (epoch: number) =>
        filesByEpoch.get(epoch)?.some(({ name }) => name.endsWith(".manifest"));
      const first = epochs.toSorted((a, b) => a - b).find(isComplete);
      if (first === undefined && epochs.length > 0) continue;
      const preservedNames = epochs.flatMap((epoch) =>
        (filesByEpoch.get(epoch) ?? []).map(({ storedName: name }) => name),
      );
      tails.push({
        node,
        divergence,
        files: filesByEpoch.get(first ?? -1) ?? [],
        preservedNames,
        prefix: `${first}.`,
        didFullResync,
      });
    }
  }
  return tails;
}

async function hasUnreportedMemoryWrites(
  { runtime: { store } }: Context,
  node: RedisNode,
  divergence: DivergencePoint,
): Promise<boolean> {
  if (await isDivergenceHandled(store, divergence)) return false;
  const hasStream = getSavedReplicationStreamBlob(store, divergence).exists();
  // These nodes normally have no stream, so an unreachable host must not block the collection of other failovers.
  // The divergence point stays unhandled, and a later call checks it again.
  const canSkip = node.appendOnly || divergence.didFullResync === false;
  return (
    (await (canSkip ? hasStream.catch(ignoreUnreachableBlob) : hasStream)) ||
    (!node.appendOnly && divergence.minLostChanges > 0)
  );
}

function groupFilesByEpoch(files: readonly DataFile[]): Map<number, (DataFile & { storedName: string })[]> {
  const groups = new Map<number, (DataFile & { storedName: string })[]>();
  for (const file of files) {
    const [, epoch, name] = /^(\d+)\.(.+)$/.exec(file.name) ?? [];
    if (epoch === undefined || name === undefined) continue;
    groups.set(Number(epoch), [
      ...(groups.get(Number(epoch)) ?? []),
      { ...file, name, storedName: file.name },
    ]);
  }
  return groups;
}

/** Creates a placeholder for a failover whose divergence point was not recorded. */
function createUnknownDivergence(
  { clock }: Context,
  { epoch, master }: Snapshot,
  { id }: RedisNode,
): DivergencePoint {
  const unknown = { offset: -1, aofPosition: null, checkpoints: null, lastSharedCommands: [], db: null };
  return {
    epoch: epoch ?? 0,
    from: id,
    to: master?.node ?? id,
    at: clock.now(),
    ...unknown,
    minLostChanges: 0,
    replId: null,
    didFullResync: null,
  };
}
