import { describeError, VedetteError } from "../../../errors.ts";
import type { RedisNode } from "../../../topology/model.ts";
import { loadBackupOwner, getClusterOrigin } from "../kept/owner.ts";
import { chooseBackupSource } from "../source.ts";
import { isStoreUnreachableError } from "../store/s3/failures.ts";
import type { BackupStore } from "../store/store.ts";
import { withTaskLock, type Context } from "../../context.ts";
import { observeCluster } from "../../look.ts";
import { createChainFromBase, rewriteAofAndWait, extendChain, type ArchiveJob } from "./grow-chain.ts";
import { getChainBytes, MAX_CHAIN_DURATION_MS, findExpiredChains, type ArchiveChain } from "./chain.ts";
import {
  getArchiveUploadOwner,
  readChainCatalog,
  deleteChain,
  readChain,
  writeChain,
} from "./chain-store.ts";
import {
  isNextBase,
  isAofRewritten,
  getLastCommandTime,
  getRecoverableUntil,
  findReasonToCloseChain,
  findReasonToSwitchSource,
  type AofStatus,
} from "./judge-chain.ts";
import { requestAofRewrite, readAofLocation, readAofStatus } from "./see-aof.ts";
import { ARCHIVE_RECORD, type ArchivePosition } from "../../../runtimes/notes.ts";

export interface ArchiveResult {
  cluster: string;
  place: string;
  chain: string;
  node: string;
  /** Wall clock ms: what can be brought back. */
  from: number;
  until: number;
  /** Of the chain, as it is stored. */
  bytes: number;
  /** Stored now. */
  added: number;
  /** Why the chain before it ended; null when it went on. */
  began: string | null;
}

/**
 * Stores what the append-only files of one node have grown by since the last time.
 *
 * One pass: it looks, adds what is new to the chain that grows, or begins another. What it was killed at is done by the
 * next one; until the manifest tells of a file, it does not exist.
 */
export async function archiveAof(
  ctx: Context,
  store: BackupStore,
  signal: AbortSignal,
): Promise<ArchiveResult> {
  const { topology, runtime, clock } = ctx;
  const action = `archiving ${topology.name}`;
  if (!topology.backup.pointInTime)
    throw new VedetteError(`${action}: backup.pointInTime is not set`, {
      next: "set it in vedette.yaml, then vedette up",
    });
  return withTaskLock(ctx, "archive", async () => {
    try {
      const job = {
        ctx,
        store,
        action,
        signal,
        origin: await getClusterOrigin(ctx),
        snapshot: await observeCluster(ctx),
      };
      const { chain, added, began, position } = await runArchivePass(job);
      const { id, node, from, until } = chain;
      await runtime.store.write(ARCHIVE_RECORD, {
        node,
        at: clock.now(),
        until,
        failed: null,
        chain: id,
        position,
      });
      const [cluster, bytes] = [topology.name, getChainBytes(chain)];
      return { cluster, place: store.place, chain: id, node, from, until, bytes, added, began };
    } catch (error) {
      const emptyRecord = { node: null, until: null, chain: null, position: null };
      const record = (await runtime.store.read(ARCHIVE_RECORD)) ?? emptyRecord;
      if (!signal.aborted)
        await runtime.store.write(ARCHIVE_RECORD, {
          ...record,
          at: clock.now(),
          failed: describeError(error),
        });
      throw error;
    }
  });
}

type ArchivePassResult = Pick<ArchiveResult, "added" | "began"> & {
  chain: ArchiveChain;
  position: ArchivePosition;
};

async function runArchivePass(job: ArchiveJob): Promise<ArchivePassResult> {
  const { ctx, snapshot } = job;
  const record = await ctx.runtime.store.read(ARCHIVE_RECORD);
  const active = record?.chain == null ? null : await readActiveChain(job, record.chain);
  if (record?.position == null || active === null || active.ended !== null)
    return startFreshChain(job, "there was none before");
  const node = ctx.topology.redis.nodes.find(({ id }) => id === active.node);
  const switchReason = findReasonToSwitchSource(snapshot, active.node);
  const isUp = snapshot.nodes.find((each) => each.node === active.node)?.state === "up";
  if (node === undefined || !isUp)
    return closeAndRestartChain(job, active, switchReason ?? `${active.node} is gone`);
  const location = await readAofLocation(ctx, node, job.action);
  const aofStatus = await readAofStatus(ctx, location);
  if (aofStatus === null) return closeAndRestartChain(job, active, `${node.id} has no append-only file now`);
  const endReason = findReasonToCloseChain(active, record.position, aofStatus);
  if (endReason !== null) return closeAndRestartChain(job, active, endReason);
  const { chain: extended, whole: isComplete } = await extendChain(job, active, aofStatus, location);
  const recoverableUntil = isComplete
    ? getRecoverableUntil(snapshot, extended)
    : getLastCommandTime(extended);
  const updated = { ...extended, until: Math.max(active.until, recoverableUntil) };
  if (switchReason !== null) return closeAndRestartChain(job, updated, switchReason);
  if (isAofRewritten(active, aofStatus)) return rollOverChain(job, node, updated, aofStatus);
  await writeChain(job.store, updated);
  if (snapshot.observedAt - updated.from > MAX_CHAIN_DURATION_MS)
    await requestAofRewrite(ctx, node, job.action);
  return {
    chain: updated,
    added: getChainBytes(updated) - getChainBytes(active),
    began: null,
    position: aofStatus.position,
  };
}

/** The chain that grows; null when it cannot be read, which is told and keeps no other from being begun. */
async function readActiveChain(job: ArchiveJob, id: string): Promise<ArchiveChain | null> {
  try {
    return toOwnChain(job, await readChain(job.store, id));
  } catch (error) {
    if (error instanceof VedetteError && isStoreUnreachableError(error.cause)) throw error;
    job.ctx.report(`${id} does not go on, since it cannot be read: ${describeError(error)}`);
    return null;
  }
}

/** A chain that was begun before archives said whose they are is ours; what a copied note tells of is the original's. */
function toOwnChain({ origin }: ArchiveJob, recorded: ArchiveChain | null): ArchiveChain | null {
  if (recorded === null || (recorded.origin !== null && recorded.origin.id !== origin?.id)) return null;
  return { ...recorded, origin };
}

/**
 * The server has begun a new base, and nothing went past its files: what follows is complete from the first command on. So is
 * the old chain up to there, unless another base came and went in between, and its increments with it.
 */
async function rollOverChain(
  job: ArchiveJob,
  node: RedisNode,
  old: ArchiveChain,
  aofStatus: AofStatus,
): Promise<ArchivePassResult> {
  const reason = `${node.id} has rewritten its append-only file`;
  const next = await createChainFromBase(job, await readAofLocation(job.ctx, node, job.action), aofStatus);
  const until = isNextBase(old, aofStatus) ? Math.max(old.until, next.from) : old.until;
  await writeChain(job.store, { ...old, until, ended: reason });
  return cleanUpAfterNewChain(job, next, reason, aofStatus);
}

async function closeAndRestartChain(job: ArchiveJob, chain: ArchiveChain, reason: string) {
  await writeChain(job.store, { ...chain, ended: reason });
  return startFreshChain(job, reason);
}

async function startFreshChain(job: ArchiveJob, reason: string): Promise<ArchivePassResult> {
  const { ctx, action } = job;
  const source = chooseBackupSource(job.snapshot);
  const node = ctx.topology.redis.nodes.find(({ id }) => id === source?.node);
  if (source === null || node === undefined)
    throw new VedetteError(`${action}: there is no node to take it from`, { next: "vedette status" });
  await job.store.prepare(getArchiveUploadOwner({ cluster: ctx.topology.name, origin: job.origin }));
  ctx.report(`a new chain from ${node.id}, ${source.reason}: ${reason}`);
  const location = await readAofLocation(ctx, node, action);
  const aofStatus = await rewriteAofAndWait(job, location);
  await ctx.runtime.data.unpinFiles(node.id, "archive", null);
  return cleanUpAfterNewChain(job, await createChainFromBase(job, location, aofStatus), reason, aofStatus);
}

/** Clears up after a chain was begun. */
async function cleanUpAfterNewChain(
  job: ArchiveJob,
  chain: ArchiveChain,
  reason: string,
  { position }: AofStatus,
): Promise<ArchivePassResult> {
  const { topology, runtime } = job.ctx;
  await deleteExpiredChains(job);
  // The files that we held of another node would stay on its disk for good. One that is out of reach has its turn another time.
  for (const { id } of topology.redis.nodes.filter((each) => each.id !== chain.node))
    await runtime.data.unpinFiles(id, "archive", null).catch(() => {});
  return { chain, added: getChainBytes(chain), began: reason, position };
}

/** The archive grows all the same when an old part of it cannot be deleted, and the next time tries again. */
async function deleteExpiredChains({ ctx, store }: ArchiveJob): Promise<void> {
  const { own } = await readChainCatalog(store, await loadBackupOwner(ctx));
  for (const chain of findExpiredChains(own, ctx.topology.backup.archiveKeepMs, ctx.clock.now()))
    await deleteChain(store, chain).catch((error: unknown) =>
      ctx.report(`could not delete ${chain.id}, which is older than archiveKeep: ${describeError(error)}`),
    );
}
