import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { RedisNode } from "../../../config/topology.ts";
import {
  REPLICATION_DELAYS_RECORD,
  type AofArchivePosition,
  type AofArchiveState,
} from "../../../state/state-records.ts";
import { readFailoverLog } from "../../../state/failover-log.ts";
import { chooseBackupSourceNode, listBackupSourceNodes } from "../../catalog/backup-source.ts";
import { loadBackupOwnerIdentity } from "../../catalog/backup-ownership.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import {
  readAofLocation,
  readAofStatus,
  readSettledAofStatus,
  type AofLocation,
  type AofStatus,
} from "./aof-status.ts";
import { getArchiveEnd, type ArchiveChain } from "../format/archive-chain.ts";
import { getArchiveUploadOwner, readAofChainCatalog } from "../format/chain-store.ts";
import {
  createAofChainFromBase,
  getCurrentBase,
  rewriteAofAndWait,
  type AofArchiveRunContext,
} from "./extend-chain.ts";
import { StoreMissingError } from "../../catalog/missing-store.ts";
import { isStoreError } from "../../store/backup-store.ts";
import { sumDelaysMs } from "./delay-decision.ts";
import { findHeldBase, type ChainBase } from "./held-files.ts";
import { OVERLAP_MS } from "./release-policy.ts";
import { StoreFullError } from "../../store/store-space.ts";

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
  /** The time (Unix ms) from which the chain should restore. Defaults to the end of the archive. */
  since?: number;
  /** Takes the place of the end of the archive in a store that has none yet, such as a new one (Unix ms). */
  previousEnd?: number | null;
}

/** The files of one node from which a chain can start. */
interface ChainSource {
  location: AofLocation;
  aofStatus: AofStatus;
  start: ChainBase;
  /** How much of the time since the archive's end these files cannot restore, in ms. */
  missingMs: number;
}

/** Without a record of the last run, the archive counts as continuous only if it ends at most this long ago, in ms. */
const MAX_UNRECORDED_MS = 5 * 60_000;

/** Returns how to start a chain where the store's archive ends or, in a new store, where the last recorded run ended. */
export function continueAfterRecord(
  { snapshot }: AofArchiveRunContext,
  record: AofArchiveState | null,
  reason: string,
): ChainStart {
  // Disabling the archive deletes the record, and the timestamps may have been off since. Another host's record can also be out of reach.
  const archivingSince = record?.chain == null ? snapshot.observedAt - MAX_UNRECORDED_MS : 0;
  return { reason, archivingSince, previousEnd: record?.restorableUntil ?? null };
}

/**
 * Starts a chain. Every node holds its AOF files back to the end of the archive, so a chain from existing files leaves no gap.
 * Only the first chain, or one without such files, needs a rewrite.
 *
 * @throws {VedetteError} if no master or connected replica is available, or the store fails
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
  for (const source of await listChainSources(job, start)) {
    const { id } = source.location.node;
    ctx.report(`${prefix} the existing AOF of ${id}`);
    try {
      return await storeChain(job, source);
    } catch (error) {
      job.signal.throwIfAborted();
      // A rewrite would not help, and would leave a gap that the next run can avoid.
      if (isStoreFailure(error)) throw error;
      ctx.report(`could not archive the existing AOF of ${id}: ${describeError(error)}`);
    }
  }
  ctx.report(`${prefix} ${node.id}, ${preferred.reason}`);
  const location = await readAofLocation(ctx, node, action);
  const aofStatus = await rewriteAofAndWait(job, location);
  return storeChain(job, { location, aofStatus, start: getCurrentBase(aofStatus) });
}

/** Returns true if the store is full or unreachable. */
export function isStoreFailure(error: unknown): boolean {
  return error instanceof StoreFullError || error instanceof StoreMissingError || isStoreError(error);
}

/** Lists the nodes that are in sync and have complete files: the one that leaves the shortest gap first, and then the replicas. */
export async function listChainSources(job: AofArchiveRunContext, start: ChainStart): Promise<ChainSource[]> {
  const { ctx, action, snapshot } = job;
  const end = start.since ?? (await readArchiveEnd(job)) ?? start.previousEnd ?? null;
  if (end === null || start.archivingSince === Infinity) return [];
  const delays = await ctx.runtime.store.read(REPLICATION_DELAYS_RECORD);
  // A rollback puts back files and labels whose times precede the data that it has replaced.
  const replacedAt =
    (await readFailoverLog(ctx.runtime.store)).findLast(
      ({ state, at }) => state === "assigned" && !isFutureTimestamp(at, ctx.clock.now()),
    )?.at ?? 0;
  const readSource = async (node: RedisNode): Promise<ChainSource[]> => {
    const location = await readAofLocation(ctx, node, action);
    const settled = await readSettledAofStatus(ctx, location);
    const aofStatus = settled ?? (await readAofStatus(ctx, location));
    if (aofStatus === null) return [];
    const held = await findHeldBase(ctx, node.id, aofStatus, end - OVERLAP_MS);
    const bases = held === null ? [] : [held];
    // A restore installs a base that was created long before the node had that data.
    if (settled !== null && end >= start.archivingSince)
      bases.push(getCurrentBase(settled, Math.floor(settled.base.modifiedAtMs)));
    const usable = bases
      .filter(
        ({ base, notBefore }) => base.name.endsWith(".rdb") && !isFutureTimestamp(notBefore, ctx.clock.now()),
      )
      .map((each) => ({ ...each, notBefore: Math.max(each.notBefore, replacedAt) }))
      .toSorted((a, b) => a.notBefore - b.notBefore);
    const chosen = usable.findLast(({ notBefore }) => notBefore <= end - OVERLAP_MS) ?? usable[0];
    if (chosen === undefined) return [];
    const from = Math.max(end, chosen.notBefore);
    const missingMs = from - end + sumDelaysMs(delays, node.id, from, snapshot.observedAt);
    const notBefore = Math.max(end - OVERLAP_MS, chosen.notBefore);
    return [{ location, aofStatus, start: { ...chosen, notBefore }, missingMs }];
  };
  const nodes = listBackupSourceNodes(snapshot).flatMap((source) =>
    ctx.topology.redis.nodes.filter(({ id }) => id === source && id !== start.avoidedNode),
  );
  // The rewrite reports any problem that all nodes have.
  const sources = await Promise.all(nodes.map((node) => readSource(node).catch(() => [])));
  return sources.flat().toSorted((a, b) => a.missingMs - b.missingMs);
}

/** Returns the last time that this cluster's own chains can restore (Unix ms), or null if there is none. */
async function readArchiveEnd({ ctx, store, origin }: AofArchiveRunContext): Promise<number | null> {
  const { own } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx));
  const chains = own.filter(
    (chain) => chain.origin?.id === origin?.id && !isFutureTimestamp(chain.until, ctx.clock.now()),
  );
  return getArchiveEnd(chains);
}

async function storeChain(
  job: AofArchiveRunContext,
  { location, aofStatus, start }: Omit<ChainSource, "missingMs">,
): Promise<StartedChain> {
  const chain = await createAofChainFromBase(job, location, aofStatus, start);
  return { chain, position: aofStatus.position };
}
