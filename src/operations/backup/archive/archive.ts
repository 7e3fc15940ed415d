import type { Snapshot } from "../../../cluster/snapshot.ts";
import { explain, VedetteError } from "../../../errors.ts";
import type { RedisNode } from "../../../topology/model.ts";
import { ownerOf, ownMark } from "../kept/owner.ts";
import { chooseSource } from "../source.ts";
import { isSilent } from "../store/s3/failures.ts";
import type { BackupStore } from "../store/store.ts";
import type { Context } from "../../context.ts";
import { look } from "../../look.ts";
import { beginChain, freshBase, growChain, type ArchiveJob } from "./grow-chain.ts";
import { bytesOf, LONGEST_CHAIN_MS, outlived, type Chain } from "./chain.ts";
import { archiverOf, chainsOf, deleteChain, readChain, writeChain } from "./chain-store.ts";
import {
  isNextBase,
  isRewritten,
  lastTimeOf,
  reachOf,
  reasonToEnd,
  reasonToMove,
  type AofSeen,
} from "./judge-chain.ts";
import { askRewrite, placeOf, seeAof } from "./see-aof.ts";
import { ARCHIVE, type ArchivePosition } from "../../../runtimes/notes.ts";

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
export async function archive(ctx: Context, store: BackupStore, signal: AbortSignal): Promise<ArchiveResult> {
  const { topology, runtime, clock } = ctx;
  const doing = `archiving ${topology.name}`;
  if (!topology.backup.pointInTime)
    throw new VedetteError(`${doing}: backup.pointInTime is not set`, {
      next: "set it in vedette.yaml, then vedette up",
    });
  const claim = await runtime.store.exclusive("archive");
  try {
    const origin = await ownMark(ctx);
    const { result, position } = await pass({ ctx, origin, store, doing, signal });
    const { node, chain, until } = result;
    await runtime.store.write(ARCHIVE, { node, at: clock.now(), until, failed: null, chain, position });
    return result;
  } catch (error) {
    const none = { node: null, until: null, chain: null, position: null };
    const note = (await runtime.store.read(ARCHIVE)) ?? none;
    if (!signal.aborted)
      await runtime.store.write(ARCHIVE, { ...note, at: clock.now(), failed: explain(error) });
    throw error;
  } finally {
    await claim.release();
  }
}

type Passed = { result: ArchiveResult; position: ArchivePosition };

async function pass(job: ArchiveJob): Promise<Passed> {
  const { ctx } = job;
  const snapshot = await look(ctx);
  const note = await ctx.runtime.store.read(ARCHIVE);
  const known = note?.chain == null ? null : await knownChain(job, note.chain);
  if (note?.position == null || known === null || known.ended !== null)
    return fresh(job, snapshot, "there was none before");
  const node = ctx.topology.redis.nodes.find(({ id }) => id === known.node);
  const moving = reasonToMove(snapshot, known.node);
  const isUp = snapshot.nodes.find((each) => each.node === known.node)?.state === "up";
  if (node === undefined || !isUp) return end(job, snapshot, known, moving ?? `${known.node} is gone`);
  const place = await placeOf(ctx, node, job.doing);
  const seen = await seeAof(ctx, node, place);
  if (seen === null) return end(job, snapshot, known, `${node.id} has no append-only file now`);
  const broken = reasonToEnd(known, note.position, seen);
  if (broken !== null) return end(job, snapshot, known, broken);
  const { chain: grown, whole: isWhole } = await growChain(job, known, seen, place);
  const reach = isWhole ? reachOf(snapshot, grown) : lastTimeOf(grown);
  const whole = { ...grown, until: Math.max(known.until, reach) };
  if (moving !== null) return end(job, snapshot, whole, moving);
  if (isRewritten(known, seen)) return goOnElsewhere(job, snapshot, node, whole, seen);
  await writeChain(job.store, whole);
  if (snapshot.observedAt - whole.from > LONGEST_CHAIN_MS) await askRewrite(ctx, node, job.doing);
  return told(job, whole, bytesOf(whole) - bytesOf(known), null, seen.position);
}

/** The chain that grows; null when it cannot be read, which is told and keeps no other from being begun. */
async function knownChain(job: ArchiveJob, id: string): Promise<Chain | null> {
  try {
    return oursOf(job, await readChain(job.store, id));
  } catch (error) {
    if (error instanceof VedetteError && isSilent(error.cause)) throw error;
    job.ctx.report(`${id} does not go on, since it cannot be read: ${explain(error)}`);
    return null;
  }
}

/** One that was begun before archives said whose they are is ours; what a copied note tells of is the original's. */
function oursOf({ origin }: ArchiveJob, noted: Chain | null): Chain | null {
  if (noted === null || (noted.origin !== null && noted.origin.id !== origin?.id)) return null;
  return { ...noted, origin };
}

/**
 * The server has begun a new base, and nothing went past its files: what follows is complete from the first command on. So is
 * the old chain up to there, unless another base came and went in between, and its increments with it.
 */
async function goOnElsewhere(
  job: ArchiveJob,
  snapshot: Snapshot,
  node: RedisNode,
  old: Chain,
  seen: AofSeen,
): Promise<Passed> {
  const why = `${node.id} has rewritten its append-only file`;
  const place = await placeOf(job.ctx, node, job.doing);
  const next = await beginChain(job, snapshot, node, place, seen);
  const until = isNextBase(old, seen) ? Math.max(old.until, next.from) : old.until;
  await writeChain(job.store, { ...old, until, ended: why });
  await forgetOutlived(job);
  await releaseOthers(job.ctx, node.id);
  return told(job, next, bytesOf(next), why, seen.position);
}

async function end(job: ArchiveJob, snapshot: Snapshot, chain: Chain, why: string) {
  await writeChain(job.store, { ...chain, ended: why });
  return fresh(job, snapshot, why);
}

async function fresh(job: ArchiveJob, snapshot: Snapshot, why: string): Promise<Passed> {
  const { ctx, doing } = job;
  const source = chooseSource(snapshot);
  const node = ctx.topology.redis.nodes.find(({ id }) => id === source?.node);
  if (source === null || node === undefined)
    throw new VedetteError(`${doing}: there is no node to take it from`, { next: "vedette status" });
  await job.store.prepare(archiverOf({ cluster: ctx.topology.name, origin: job.origin }));
  ctx.report(`a new chain from ${node.id}, ${source.why}: ${why}`);
  const place = await placeOf(ctx, node, doing);
  const seen = await freshBase(job, node, place);
  await ctx.runtime.data.release(node.id, "archive", null);
  const chain = await beginChain(job, snapshot, node, place, seen);
  await forgetOutlived(job);
  await releaseOthers(ctx, node.id);
  return told(job, chain, bytesOf(chain), why, seen.position);
}

/** What we held of another node would stay on its disk for good. One that is out of reach has its turn another time. */
async function releaseOthers({ topology, runtime }: Context, id: string): Promise<void> {
  for (const other of topology.redis.nodes.filter((each) => each.id !== id))
    await runtime.data.release(other.id, "archive", null).catch(() => {});
}

/** The archive grows all the same when an old part of it cannot be deleted, and the next time tries again. */
async function forgetOutlived({ ctx, store }: ArchiveJob): Promise<void> {
  const { own } = await chainsOf(store, await ownerOf(ctx));
  for (const chain of outlived(own, ctx.topology.backup.archiveKeepMs, ctx.clock.now()))
    await deleteChain(store, chain).catch((error: unknown) =>
      ctx.report(`could not delete ${chain.id}, which is older than archiveKeep: ${explain(error)}`),
    );
}

function told(
  { ctx, store }: ArchiveJob,
  chain: Chain,
  added: number,
  began: string | null,
  position: ArchivePosition,
): Passed {
  const { id, node, from, until } = chain;
  const [cluster, bytes] = [ctx.topology.name, bytesOf(chain)];
  const result = { cluster, place: store.place, chain: id, node, from, until, bytes, added, began };
  return { result, position };
}
