import { describeError, VedetteError } from "../../../base/errors.ts";
import type { RedisNode } from "../../../config/topology.ts";
import { loadBackupOwnerIdentity, getClusterBackupOrigin } from "../catalog/backup-ownership.ts";
import { chooseBackupSourceNode } from "../backup-source.ts";
import { isStoreUnreachableError } from "../store/s3/s3-errors.ts";
import type { BackupStore } from "../store/backup-store.ts";
import { withTaskLock, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import {
  createAofChainFromBase,
  rewriteAofAndWait,
  extendAofChain,
  type AofArchiveRunContext,
} from "./extend-chain.ts";
import {
  getAofChainBytes,
  MAX_AOF_CHAIN_DURATION_MS,
  findExpiredAofChains,
  type ArchiveChain,
} from "./archive-chain.ts";
import {
  getArchiveUploadOwner,
  readAofChainCatalog,
  deleteAofChain,
  readAofChainManifest,
  writeAofChainManifest,
} from "./chain-store.ts";
import {
  isNextAofBaseFile,
  isAofRewritten,
  getLastArchivedCommandTime,
  getRecoverableUntil,
  findReasonToCloseAofChain,
  findReasonToSwitchArchiveNode,
  type AofStatus,
  requestAofRewrite,
  readAofLocation,
  readAofStatus,
} from "./aof-status.ts";
import { AOF_ARCHIVE_POSITION_RECORD, type AofArchivePosition } from "../../../state/state-records.ts";

export interface AofArchiveRunResult {
  cluster: string;
  location: string;
  chain: string;
  node: string;
  /** The recoverable time range (Unix time in ms). */
  from: number;
  until: number;
  /** The stored size of the chain, in bytes. */
  bytes: number;
  /** The bytes that this run stored. */
  addedBytes: number;
  /** Why this run started a new chain; null if it extended the existing one. */
  newChainReason: string | null;
}

/**
 * Archives the data that was appended to one node's AOF since the previous run.
 *
 * Each run either extends the active chain or starts a new one. If a run is killed, the next one redoes its
 * work: a stored file counts only once the chain's manifest lists it.
 */
export async function archiveAof(
  ctx: Context,
  store: BackupStore,
  signal: AbortSignal,
): Promise<AofArchiveRunResult> {
  const { topology, runtime, clock } = ctx;
  const action = `archiving ${topology.name}`;
  if (!topology.backup.pointInTime)
    throw new VedetteError(`${action}: backup.pointInTime is not set`, {
      next: "set backup.pointInTime: true in vedette.yaml, then run `vedette up`",
    });
  return withTaskLock(ctx, "archive", async () => {
    try {
      const job = {
        ctx,
        store,
        action,
        signal,
        origin: await getClusterBackupOrigin(ctx),
        snapshot: await observeCluster(ctx),
      };
      const { chain, addedBytes, newChainReason, position } = await runArchivePass(job);
      const { id, node, from, until } = chain;
      await runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, {
        node,
        at: clock.now(),
        restorableUntil: until,
        error: null,
        chain: id,
        position,
      });
      const [cluster, bytes] = [topology.name, getAofChainBytes(chain)];
      return {
        cluster,
        location: store.location,
        chain: id,
        node,
        from,
        until,
        bytes,
        addedBytes,
        newChainReason,
      };
    } catch (error) {
      const emptyRecord = { node: null, restorableUntil: null, chain: null, position: null };
      const record = (await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD)) ?? emptyRecord;
      if (!signal.aborted)
        await runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, {
          ...record,
          at: clock.now(),
          error: describeError(error),
        });
      throw error;
    }
  });
}

type ArchivePassResult = Pick<AofArchiveRunResult, "addedBytes" | "newChainReason"> & {
  chain: ArchiveChain;
  position: AofArchivePosition;
};

async function runArchivePass(job: AofArchiveRunContext): Promise<ArchivePassResult> {
  const { ctx, snapshot } = job;
  const record = await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
  const active = record?.chain == null ? null : await readActiveChain(job, record.chain);
  if (record?.position == null || active === null || active.ended !== null)
    return startFreshChain(job, "there is no active chain");
  const node = ctx.topology.redis.nodes.find(({ id }) => id === active.node);
  const switchReason = findReasonToSwitchArchiveNode(snapshot, active.node);
  const status = snapshot.nodes.find((each) => each.node === active.node);
  if (node === undefined || status?.state !== "up")
    return closeAndRestartChain(job, active, switchReason ?? `${active.node} is unavailable`);
  // Check this before the AOF settings, because a restarted replica disables its AOF until it is in sync.
  if (status.runId !== null && status.runId !== active.runId)
    return closeAndRestartChain(job, active, `${node.id} was restarted`);
  const location = await readAofLocation(ctx, node, job.action);
  const aofStatus = await readAofStatus(ctx, location);
  if (aofStatus === null)
    return closeAndRestartChain(job, active, `${node.id} currently has no complete append-only file`);
  const endReason = findReasonToCloseAofChain(active, record.position, aofStatus);
  if (endReason !== null) return closeAndRestartChain(job, active, endReason);
  const { chain: extended, isComplete } = await extendAofChain(job, active, aofStatus, location);
  const recoverableUntil = isComplete
    ? getRecoverableUntil(snapshot, extended)
    : getLastArchivedCommandTime(extended);
  const updated = { ...extended, until: Math.max(active.until, recoverableUntil) };
  if (switchReason !== null) return closeAndRestartChain(job, updated, switchReason);
  if (isAofRewritten(active, aofStatus)) return rollOverChain(job, node, updated, aofStatus);
  await writeAofChainManifest(job.store, updated);
  if (snapshot.observedAt - updated.from > MAX_AOF_CHAIN_DURATION_MS)
    await requestAofRewrite(ctx, node, job.action);
  return {
    chain: updated,
    addedBytes: getAofChainBytes(updated) - getAofChainBytes(active),
    newChainReason: null,
    position: aofStatus.position,
  };
}

/**
 * Reads the active chain. If it is unreadable, reports that and returns null so that a new chain can start.
 * Throws if the store is unreachable.
 */
async function readActiveChain(job: AofArchiveRunContext, id: string): Promise<ArchiveChain | null> {
  try {
    return toOwnChain(job, await readAofChainManifest(job.store, id));
  } catch (error) {
    if (error instanceof VedetteError && isStoreUnreachableError(error.cause)) throw error;
    job.ctx.report(`cannot extend the archive chain ${id} because it is unreadable: ${describeError(error)}`);
    return null;
  }
}

/**
 * Returns the chain if it belongs to this cluster, otherwise null. A chain without an origin is treated as
 * this cluster's. A copied state directory refers to the original cluster's chain, which must not be
 * extended.
 */
function toOwnChain({ origin }: AofArchiveRunContext, recorded: ArchiveChain | null): ArchiveChain | null {
  if (recorded === null || (recorded.origin !== null && recorded.origin.id !== origin?.id)) return null;
  return { ...recorded, origin };
}

/**
 * Closes the old chain and starts a new one from the base of an AOF rewrite.
 *
 * No data bypassed the AOF, so the new chain is complete from its first command. The old chain is complete up
 * to that point, unless another base and its incremental files were created and deleted in between.
 */
async function rollOverChain(
  job: AofArchiveRunContext,
  node: RedisNode,
  old: ArchiveChain,
  aofStatus: AofStatus,
): Promise<ArchivePassResult> {
  const reason = `${node.id} has rewritten its append-only file`;
  const next = await createAofChainFromBase(job, await readAofLocation(job.ctx, node, job.action), aofStatus);
  const until = isNextAofBaseFile(old, aofStatus) ? Math.max(old.until, next.from) : old.until;
  await writeAofChainManifest(job.store, { ...old, until, ended: reason });
  return cleanUpAfterNewChain(job, next, reason, aofStatus);
}

async function closeAndRestartChain(job: AofArchiveRunContext, chain: ArchiveChain, reason: string) {
  await writeAofChainManifest(job.store, { ...chain, ended: reason });
  return startFreshChain(job, reason);
}

async function startFreshChain(job: AofArchiveRunContext, reason: string): Promise<ArchivePassResult> {
  const { ctx, action } = job;
  const source = chooseBackupSourceNode(job.snapshot);
  const node = ctx.topology.redis.nodes.find(({ id }) => id === source?.node);
  if (source === null || node === undefined)
    throw new VedetteError(`${action}: no master or connected replica is available`, {
      next: "run `vedette status`",
    });
  await job.store.prepare(getArchiveUploadOwner({ cluster: ctx.topology.name, origin: job.origin }));
  ctx.report(`starting a new archive chain because ${reason}; the source is ${node.id}, ${source.reason}`);
  const location = await readAofLocation(ctx, node, action);
  const aofStatus = await rewriteAofAndWait(job, location);
  await ctx.runtime.data.unpinFiles(node.id, "archive", null);
  return cleanUpAfterNewChain(job, await createAofChainFromBase(job, location, aofStatus), reason, aofStatus);
}

/**
 * Deletes expired chains and unused hard links after a new chain has started, and returns the result of the
 * pass.
 */
async function cleanUpAfterNewChain(
  job: AofArchiveRunContext,
  chain: ArchiveChain,
  reason: string,
  { position }: AofStatus,
): Promise<ArchivePassResult> {
  const { topology, runtime } = job.ctx;
  await deleteExpiredChains(job);
  // Hard links on a previous source node would otherwise use its disk space forever. An unreachable node is
  // retried later.
  for (const { id } of topology.redis.nodes.filter((each) => each.id !== chain.node))
    await runtime.data.unpinFiles(id, "archive", null).catch(() => {});
  return { chain, addedBytes: getAofChainBytes(chain), newChainReason: reason, position };
}

/** Deletes expired chains. A failed deletion is reported and retried later, and does not stop archiving. */
async function deleteExpiredChains({ ctx, store }: AofArchiveRunContext): Promise<void> {
  const { own } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx));
  for (const chain of findExpiredAofChains(own, ctx.topology.backup.archiveRetentionMs, ctx.clock.now()))
    await deleteAofChain(store, chain).catch((error: unknown) =>
      ctx.report(
        `could not delete ${chain.id}, which is older than archiveRetention: ${describeError(error)}`,
      ),
    );
}
