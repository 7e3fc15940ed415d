import { describeError } from "../../../base/errors.ts";
import type { RedisNode } from "../../../config/topology.ts";
import { loadBackupOwnerIdentity } from "../../catalog/backup-ownership.ts";
import { assertStorePresent } from "../../catalog/missing-store.ts";
import { isStoreError, type BackupStore } from "../../store/backup-store.ts";
import { withNodeConnection, type Context } from "../../../engine/context.ts";
import {
  assertArchiveEnabled,
  createArchiveRunContext,
  toArchiveRunResult,
  withArchiveLock,
  type AofArchiveRunResult,
} from "./archive-run.ts";
import {
  createAofChainFromBase,
  extendAofChain,
  getCurrentBase,
  getEndBeforeNextFile,
  getSourceSettings,
  withRecordedDelays,
  type AofArchiveRunContext,
} from "./extend-chain.ts";
import {
  getAofChainBytes,
  getLastArchivedCommandTime,
  getLastArchivedFile,
  listArchiveGaps,
  listChainRanges,
  withoutFutureTimes,
  type ArchiveChain,
} from "../format/archive-chain.ts";
import { recordArchiveGaps } from "./archive-upkeep.ts";
import { decidePass, MAX_SOURCE_DELAY_MS } from "./pass-decision.ts";
import {
  listChainFiles,
  readAofChainCatalog,
  readChainIndex,
  readAofChainManifest,
  updateAofChainManifest,
  writeAofChainManifest,
} from "../format/chain-store.ts";
import {
  AofDisabledError,
  getRecoverableUntil,
  hasReconnected,
  findReasonToCloseAofChain,
  type AofStatus,
  requestAofRewrite,
  readAofLocation,
  readAofStatus,
} from "./aof-status.ts";
import {
  AOF_ARCHIVE_POSITION_RECORD,
  REPLICATION_DELAYS_RECORD,
  type AofArchivePosition,
  type AofArchiveState,
  type ReplacedAofChain,
} from "../../../state/state-records.ts";
import { findEncodingChange } from "./encoding-policy.ts";
import { clearFinalMarks, shouldStayFinal } from "./final-mark.ts";
import { releaseArchivedFiles, releaseStoredFiles } from "./held-files.ts";
import { decideRollover } from "./rollover-policy.ts";
import {
  continueAfterRecord,
  isStoreFailure,
  listChainSources,
  startChain,
  type ChainStart,
} from "./start-chain.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import { queryInfo } from "../../../redis/connection.ts";
import { TakeoverWatch } from "../takeover/takeover-watch.ts";
import { awaitProbation, claimStore } from "../../catalog/store-writer.ts";

/** A run that has taken longer reads the manifest again before it replaces it, in case another host has taken over, in ms. */
const MAX_MANIFEST_AGE_MS = 5_000;

const EMPTY_STATE: AofArchiveState = {
  node: null,
  at: 0,
  restorableUntil: null,
  error: null,
  chain: null,
  position: null,
  replacedChains: [],
};

/**
 * Archives the data that was appended to one node's AOF since the previous run.
 *
 * Each run either extends the active chain or starts a new one. If a run is killed, the next one redoes its
 * work: a stored file counts only once the chain's manifest lists it. A chain ends only on evidence that its node
 * cannot continue it, never because the node does not respond.
 *
 * @param options.isForced true to archive even if the chain is final and the cluster is still stopping
 * @param options.keepsNode true to stay on a node that has become the master. A disconnected or lagging replica is still replaced.
 */
export async function archiveAof(
  ctx: Context,
  store: BackupStore,
  signal: AbortSignal,
  { isForced = false, keepsNode = false } = {},
): Promise<AofArchiveRunResult> {
  const { runtime, clock } = ctx;
  assertArchiveEnabled(ctx);
  return withArchiveLock(ctx, signal, async () => {
    try {
      let job = await createArchiveRunContext(ctx, store, signal);
      await assertStorePresent(ctx, store, job.action);
      const record = (await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD)) ?? EMPTY_STATE;
      using watch = new TakeoverWatch(job, record);
      await watch.start();
      if (await awaitProbation(ctx, signal)) job = await createArchiveRunContext(ctx, store, signal);
      await claimStore(ctx, store, job.snapshot, job.action);
      const readAt = clock.monotonic();
      const stored = record.chain === null ? null : await readActiveChain(job, record.chain);
      if (stored !== null && !isForced && (await shouldStayFinal(job, stored)))
        return toArchiveRunResult(store, stored, { addedBytes: 0, newChainReason: null });
      const active = await clearFinalMarks(job, stored);
      const waiting = await finishReplacedChains(job, record.replacedChains);
      const pass = await runArchivePass({ ...job, keepsNode }, record, active, readAt, watch);
      const { chain, addedBytes, newChainReason, position, replaced } = pass;
      const { id, node, from, until } = chain;
      const replacedChains = replaced === undefined ? waiting : [...waiting, replaced];
      const restorableUntil = listChainRanges(chain).at(-1)?.until ?? record.restorableUntil;
      const error = restorableUntil === until ? null : `${node} is behind its master`;
      const hasChainChanged =
        newChainReason !== null ||
        pass.hasNewWindow === true ||
        waiting.length < record.replacedChains.length;
      const gaps = hasChainChanged ? await recordArchiveGaps(ctx, store, replacedChains) : [];
      // Another node or host may have provided that time.
      const isLosingFiles = pass.hasMissingFile === true && gaps.some((gap) => gap.until >= from);
      const state = { node, restorableUntil, error, isLosingFiles, chain: id, position, replacedChains };
      await runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, {
        ...state,
        location: store.location,
        confirmedAt: watch.confirmedAt,
        publishedClaimAt: await watch.publishOwnClaim(),
        at: clock.now(),
      });
      await releaseOnAllNodes(job, chain, state);
      return toArchiveRunResult(store, chain, { addedBytes, newChainReason });
    } catch (error) {
      const record = (await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD)) ?? EMPTY_STATE;
      if (!signal.aborted)
        await runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, {
          ...record,
          at: clock.now(),
          error: describeError(error),
          isStoreFailing: isStoreFailure(error),
        });
      throw error;
    }
  });
}

type ArchivePassResult = Pick<AofArchiveRunResult, "addedBytes" | "newChainReason"> & {
  chain: ArchiveChain;
  position: AofArchivePosition;
  /** The previously active chain, if its node may still provide more of it. */
  replaced?: ReplacedAofChain;
  /** True if the chain can restore a new time range after a delay. */
  hasNewWindow?: boolean;
  /** True if the previous chain ended because its node no longer had the next file. */
  hasMissingFile?: boolean;
};

/** Releases the held files that neither an open chain nor a new one would need. A failure leaves them to the next run. */
async function releaseOnAllNodes(
  { ctx, snapshot, action }: AofArchiveRunContext,
  chain: ArchiveChain,
  { restorableUntil, replacedChains }: Pick<AofArchiveState, "restorableUntil" | "replacedChains">,
): Promise<void> {
  const isReachable = ({ id }: RedisNode) =>
    snapshot.nodes.some((each) => each.node === id && each.state === "up" && each.isProcessUnknown !== true);
  const release = (node: RedisNode) =>
    releaseArchivedFiles(ctx, node, action, {
      archivedUntil: restorableUntil ?? 0,
      neededFiles: node.id === chain.node ? [getLastArchivedFile(chain) ?? ""] : [],
    }).catch((error: unknown) =>
      ctx.report(`could not update the held files of ${node.id}: ${describeError(error)}`),
    );
  const nodes = ctx.topology.redis.nodes.filter(({ id }) => !replacedChains.some(({ node }) => node === id));
  await Promise.all(nodes.filter(isReachable).map(release));
}

/** @param readAt when the manifest of `active` was read (monotonic ms) */
async function runArchivePass(
  job: AofArchiveRunContext,
  record: AofArchiveState,
  active: ArchiveChain | null,
  readAt: number,
  watch: TakeoverWatch,
): Promise<ArchivePassResult> {
  const { ctx, snapshot, store } = job;
  if (record.position === null || active === null || active.ended !== null) {
    const reason =
      active?.damage === undefined ? "there is no active chain" : "the previous chain is damaged";
    return startFreshChain(job, continueAfterRecord(job, record, reason));
  }
  const plan = decidePass(active, snapshot, await ctx.runtime.store.read(REPLICATION_DELAYS_RECORD));
  const node = ctx.topology.redis.nodes.find(({ id }) => id === active.node);
  if (node !== undefined && (await wasClockSetBack(job, node, active))) return restartAfterClockChange(job);
  if (plan.action === "close") return closeAndRestartChain(job, active, plan.reason);
  if (node === undefined) throw new Error(`the snapshot has ${active.node}, but the topology does not`);
  const { position } = record;
  // The chain stays active if no other node can take over.
  const switchNode = async (
    last: ArchiveChain,
    reason: string,
    start?: ChainStart,
  ): Promise<ArchivePassResult> => {
    const next = await startFreshChain(job, start ?? { reason, avoidedNode: node.id, archivingSince: 0 });
    const neededUntil = next.chain.from;
    if (neededUntil > last.until)
      return { ...next, replaced: { id: active.id, node: node.id, position, neededUntil, reason } };
    await closeChain(job, last, reason);
    return next;
  };
  if (plan.action === "switch") return switchNode(active, plan.reason);
  const outcome = await continueChain(job, node, active, position);
  await watch.assertNotReplaced();
  if ("endReason" in outcome) return closeAndRestartChain(job, active, outcome.endReason);
  const { chain: updated, aofStatus, isComplete } = outcome;
  const isRecent = ctx.clock.monotonic() - readAt < MAX_MANIFEST_AGE_MS;
  await (isRecent ? writeAofChainManifest : updateAofChainManifest)(store, updated);
  if (!isComplete) {
    const reason = `${node.id} no longer has the AOF file that continues the chain`;
    return { ...(await closeAndRestartChain(job, updated, reason)), hasMissingFile: true };
  }
  const gap = await findGapToFill(job, updated, record.restorableUntil ?? active.until);
  if (gap !== null) return switchNode(updated, gap.reason, gap);
  const staysOnMaster = job.keepsNode === true && snapshot.master?.node === node.id;
  if (plan.switchReason !== null && !staysOnMaster) return switchNode(updated, plan.switchReason);
  const rollover = decideRollover(updated, aofStatus, snapshot.observedAt);
  if (rollover.action === "start-chain") return rollOverChain(job, node, outcome, rollover.reason);
  if (rollover.action === "rewrite") await requestAofRewrite(ctx, node, job.action);
  return {
    chain: updated,
    addedBytes: getAofChainBytes(updated) - getAofChainBytes(active),
    newChainReason: null,
    position: aofStatus.position,
    hasNewWindow: listChainRanges(updated).length !== listChainRanges(active).length,
  };
}

/** Returns true if a chain ends in the future. A node whose clock is still ahead would only write another such chain. */
async function wasClockSetBack(
  job: AofArchiveRunContext,
  node: RedisNode,
  { until }: ArchiveChain,
): Promise<boolean> {
  if (!isFutureTimestamp(until, job.ctx.clock.now())) return false;
  if (!isNodeUp(job, node.id)) return true;
  const info = await withNodeConnection(job.ctx, node, (redis) => queryInfo(redis, "server"));
  return isFutureTimestamp(until, Number(info.get("server")?.get("server_time_usec")) / 1000);
}

/** Closes all chains that end in the future. The next one needs a rewrite, because the nodes' files have those times too. */
async function restartAfterClockChange(job: AofArchiveRunContext): Promise<ArchivePassResult> {
  const { ctx, store, origin } = job;
  const [reason, now] = ["the clock was set back", ctx.clock.now()];
  const { own } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx));
  for (const chain of own)
    if (chain.origin?.id === origin?.id && isFutureTimestamp(chain.until, now)) {
      const { segments } = await readChainIndex(store, chain, await listChainFiles(store, chain.id));
      await writeAofChainManifest(store, {
        ...withoutFutureTimes(chain, segments, now),
        ended: chain.ended ?? reason,
      });
    }
  return startFreshChain(job, { reason, archivingSince: Infinity });
}

/** Returns how to start a chain on another node if the chain has a long gap after `since` (Unix ms), and that node has most of it. */
async function findGapToFill(
  job: AofArchiveRunContext,
  chain: ArchiveChain,
  since: number,
): Promise<ChainStart | null> {
  const gap = listArchiveGaps([chain], job.ctx.clock.now()).find(
    ({ from, until }) => until > since && until - from > MAX_SOURCE_DELAY_MS,
  );
  if (gap === undefined) return null;
  const reason = `${chain.node} was behind its master`;
  const start = { reason, avoidedNode: chain.node, archivingSince: 0, since: gap.from };
  const [best] = await listChainSources(job, start);
  return best !== undefined && best.missingMs < (gap.until - gap.from) / 2 ? start : null;
}

interface ExtendedChain {
  chain: ArchiveChain;
  aofStatus: AofStatus;
  /** True if the chain has reached the node's current incremental file. */
  isComplete: boolean;
}

function isNodeUp({ snapshot }: AofArchiveRunContext, id: string): boolean {
  return snapshot.nodes.some(({ node, state }) => node === id && state === "up");
}

/**
 * Stores the new writes of a responding node. Returns the extended chain, whose manifest the caller must write,
 * or the reason why the chain cannot continue.
 * @param position the node's replication position when the chain was last extended
 */
async function continueChain(
  job: AofArchiveRunContext,
  node: RedisNode,
  chain: ArchiveChain,
  position: AofArchivePosition,
): Promise<ExtendedChain | { endReason: string }> {
  const { ctx, snapshot } = job;
  const encodingChange = findEncodingChange(chain, ctx.topology.backup);
  if (encodingChange !== null) return { endReason: encodingChange };
  const runId = snapshot.nodes.find((each) => each.node === node.id)?.runId ?? null;
  // Check this before the AOF settings, because a restarted replica disables its AOF until it is in sync.
  if (runId !== null && runId !== chain.runId) return { endReason: `${node.id} was restarted` };
  const location = await readAofLocation(ctx, node, job.action).catch((error: unknown) => {
    if (error instanceof AofDisabledError) return null;
    throw error;
  });
  if (location === null) return { endReason: `${node.id} has disabled its AOF or its timestamps` };
  // The first attempt also fails if a rewrite ends between its two reads.
  const aofStatus = (await readAofStatus(ctx, location)) ?? (await readAofStatus(ctx, location));
  if (aofStatus === null) return { endReason: `${node.id} currently has no complete append-only file` };
  const endReason = findReasonToCloseAofChain(chain, position, aofStatus);
  if (endReason !== null) return { endReason };
  const withEnd = (extended: ArchiveChain, until: number) =>
    withRecordedDelays(
      job,
      { ...extended, until: Math.max(chain.until, until) },
      chain.until,
      hasReconnected(position, aofStatus.position),
    );
  // A run that works off a backlog keeps its progress if it fails, and frees the node's disk as it goes.
  const saveProgress = async (extended: ArchiveChain) => {
    const saved = await withEnd(extended, getEndBeforeNextFile(extended));
    await updateAofChainManifest(job.store, saved);
    await releaseStoredFiles(ctx, node, job.action, saved, [aofStatus.base.name]);
  };
  const { chain: extended, isComplete } = await extendAofChain(job, chain, aofStatus, location, saveProgress);
  const until = isComplete ? getRecoverableUntil(snapshot, extended) : getLastArchivedCommandTime(extended);
  return { chain: await withEnd(extended, until), aofStatus, isComplete };
}

/**
 * Extends each replaced chain up to the start of its successor, and closes it. Returns the chains that must wait
 * for their node, at most until they leave the retention period.
 */
async function finishReplacedChains(
  job: AofArchiveRunContext,
  replacedChains: readonly ReplacedAofChain[],
): Promise<ReplacedAofChain[]> {
  const { topology, clock } = job.ctx;
  const waiting: ReplacedAofChain[] = [];
  for (const replaced of replacedChains) {
    const chain = await readActiveChain(job, replaced.id);
    if (chain === null || chain.ended !== null) continue;
    const node = topology.redis.nodes.find(({ id }) => id === chain.node);
    const close = (last: ArchiveChain) => closeChain(job, last, replaced.reason);
    if (node === undefined || chain.until < clock.now() - topology.backup.archiveRetentionMs)
      await close(chain);
    else if (!isNodeUp(job, node.id)) waiting.push(replaced);
    else
      try {
        const outcome = await continueChain(job, node, chain, replaced.position);
        if ("endReason" in outcome) await close(chain);
        else if (!outcome.isComplete || outcome.chain.until >= replaced.neededUntil)
          await close(outcome.chain);
        else {
          await updateAofChainManifest(job.store, outcome.chain);
          waiting.push(replaced);
        }
      } catch (error) {
        // A problem of this node must not stop the active chain.
        job.signal.throwIfAborted();
        job.ctx.report(`could not finish the archive chain ${chain.id}: ${describeError(error)}`);
        waiting.push(replaced);
      }
  }
  return waiting;
}

/**
 * Reads the active chain. If it is unreadable, reports that and returns null so that a new chain can start.
 * Throws if the store is unreachable.
 */
async function readActiveChain(job: AofArchiveRunContext, id: string): Promise<ArchiveChain | null> {
  try {
    return toOwnChain(job, await readAofChainManifest(job.store, id));
  } catch (error) {
    if (isStoreError(error)) throw error;
    job.ctx.report(
      `cannot extend the archive chain in ${id}.json, which stays unchanged: ${describeError(error)}`,
    );
    return null;
  }
}

/**
 * Returns the chain if it belongs to this cluster, otherwise null. A chain without an origin is treated as
 * this cluster's. A copied state directory refers to the original cluster's chain, which must not be
 * extended.
 */
function toOwnChain(job: AofArchiveRunContext, recorded: ArchiveChain | null): ArchiveChain | null {
  const { origin } = job;
  if (recorded === null || (recorded.origin !== null && recorded.origin.id !== origin?.id)) return null;
  return { ...recorded, origin, ...getSourceSettings(job) };
}

/** Closes the old chain, which has all of the node's files, and starts a new one from the current base. */
async function rollOverChain(
  job: AofArchiveRunContext,
  node: RedisNode,
  { chain: old, aofStatus }: ExtendedChain,
  reason: string,
): Promise<ArchivePassResult> {
  const location = await readAofLocation(job.ctx, node, job.action);
  const next = await createAofChainFromBase(job, location, aofStatus, getCurrentBase(aofStatus));
  await updateAofChainManifest(job.store, {
    ...old,
    until: Math.max(old.until, next.from),
    successor: next.id,
    ended: reason,
  });
  return toNewChainResult(next, reason, aofStatus.position);
}

/** A delay is detected a few seconds after it begins, so it may reach back into the archived range. */
async function closeChain(job: AofArchiveRunContext, chain: ArchiveChain, reason: string): Promise<void> {
  const { delays } = await withRecordedDelays(job, chain, chain.until);
  await updateAofChainManifest(job.store, { ...chain, delays, ended: reason });
}

async function closeAndRestartChain(job: AofArchiveRunContext, chain: ArchiveChain, reason: string) {
  await closeChain(job, chain, reason);
  return startFreshChain(job, { reason, archivingSince: 0 });
}

async function startFreshChain(job: AofArchiveRunContext, start: ChainStart): Promise<ArchivePassResult> {
  const { chain, position } = await startChain(job, start);
  return toNewChainResult(chain, start.reason, position);
}

function toNewChainResult(
  chain: ArchiveChain,
  reason: string,
  position: AofArchivePosition,
): ArchivePassResult {
  return { chain, addedBytes: getAofChainBytes(chain), newChainReason: reason, position };
}
