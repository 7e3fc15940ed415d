import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { RedisNode } from "../../../config/topology.ts";
import type { AofArchivePosition } from "../../../state/state-records.ts";
import { chooseBackupSourceNode, listBackupSourceNodes } from "../backup-source.ts";
import { loadBackupOwnerIdentity } from "../catalog/backup-ownership.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import { readAofLocation, readSettledAofStatus, type AofLocation, type AofStatus } from "./aof-status.ts";
import { listRecoveryWindows, type ArchiveChain } from "./archive-chain.ts";
import { getArchiveUploadOwner, readAofChainCatalog } from "./chain-store.ts";
import { createAofChainFromBase, rewriteAofAndWait, type AofArchiveRunContext } from "./extend-chain.ts";

/** How far a chain reaches into its predecessor, in ms. A delay that is detected later can shorten that one. */
const OVERLAP_MS = 5_000;

export interface StartedChain {
  chain: ArchiveChain;
  position: AofArchivePosition;
}

export interface ChainStart {
  /** Completes "starting a new archive chain because". */
  reason: string;
  /** The node that must not be the source again, unless it is the only one. */
  avoidedNode?: string;
  /** The earliest time (Unix ms) since which the nodes are known to have written timestamps. */
  archivingSince: number;
}

/**
 * Starts a chain. Every node's AOF has all writes since its last rewrite, so a chain from existing files continues where the
 * archive ends. Only the first chain, or one without such files, needs a rewrite.
 *
 * @throws {VedetteError} if no master or connected replica is available
 */
export async function startChain(job: AofArchiveRunContext, start: ChainStart): Promise<StartedChain> {
  const { ctx, action, snapshot } = job;
  const preferred = chooseBackupSourceNode(snapshot);
  const node = ctx.topology.redis.nodes.find(({ id }) => id === preferred?.node);
  if (preferred === null || node === undefined)
    throw new VedetteError(`${action}: no master or connected replica is available`, {
      next: advise`run ${vedette`status`}`,
    });
  await job.store.prepare(getArchiveUploadOwner({ cluster: ctx.topology.name, origin: job.origin }));
  const prefix = `starting a new archive chain because ${start.reason}; the source is`;
  const end = await readArchiveEnd(job);
  const sources = end < start.archivingSince ? [] : await listExistingFiles(job, start, end);
  for (const { location, aofStatus } of sources) {
    ctx.report(`${prefix} the existing AOF of ${location.node.id}`);
    // A restore installs a base that was created long before the node had that data.
    const notBefore = Math.max(end - OVERLAP_MS, Math.floor(aofStatus.base.modifiedAtMs));
    try {
      return await storeChain(job, location, aofStatus, notBefore);
    } catch (error) {
      job.signal.throwIfAborted();
      ctx.report(`could not archive the existing AOF of ${location.node.id}: ${describeError(error)}`);
    }
  }
  ctx.report(`${prefix} ${node.id}, ${preferred.reason}`);
  const location = await readAofLocation(ctx, node, action);
  return storeChain(job, location, await rewriteAofAndWait(job, location), 0);
}

/** Returns the last time that this cluster's own chains can restore (Unix ms), or -Infinity if there is none. */
async function readArchiveEnd({ ctx, store, origin }: AofArchiveRunContext): Promise<number> {
  const { own } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx));
  const chains = own.filter(
    (chain) => chain.origin?.id === origin?.id && !isFutureTimestamp(chain.until, ctx.clock.now()),
  );
  return listRecoveryWindows(chains).at(-1)?.until ?? -Infinity;
}

/** Lists the complete AOFs of the nodes that are in sync: the shortest gap after `end` first, and then the replicas. */
async function listExistingFiles(
  { ctx, action, snapshot }: AofArchiveRunContext,
  { avoidedNode }: ChainStart,
  end: number,
): Promise<{ location: AofLocation; aofStatus: AofStatus }[]> {
  const readFiles = async (node: RedisNode) => {
    const location = await readAofLocation(ctx, node, action);
    const aofStatus = await readSettledAofStatus(ctx, location);
    return aofStatus?.base.name.endsWith(".rdb") === true ? [{ location, aofStatus }] : [];
  };
  const nodes = listBackupSourceNodes(snapshot).flatMap((source) =>
    ctx.topology.redis.nodes.filter(({ id }) => id === source && id !== avoidedNode),
  );
  // The rewrite reports any problem that all nodes have.
  const files = await Promise.all(nodes.map((node) => readFiles(node).catch(() => [])));
  const getGapMs = ({ base }: AofStatus) => Math.max(0, base.modifiedAtMs - end);
  return files.flat().toSorted((a, b) => getGapMs(a.aofStatus) - getGapMs(b.aofStatus));
}

async function storeChain(
  job: AofArchiveRunContext,
  location: AofLocation,
  aofStatus: AofStatus,
  notBefore: number,
): Promise<StartedChain> {
  await job.ctx.runtime.data.unpinFiles(location.node.id, "archive", null);
  const chain = await createAofChainFromBase(job, location, aofStatus, notBefore);
  return { chain, position: aofStatus.position };
}
