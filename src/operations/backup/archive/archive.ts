import { explain, VedetteError } from "../../../errors.ts";
import type { RedisNode } from "../../../topology/model.ts";
import { ownerOf, ownMark } from "../kept/owner.ts";
import { chooseSource } from "../source.ts";
import { isSilent } from "../store/s3/failures.ts";
import type { BackupStore } from "../store/store.ts";
import { exclusively, type Context } from "../../context.ts";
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
  return exclusively(ctx, "archive", async () => {
    try {
      const job = { ctx, store, doing, signal, origin: await ownMark(ctx), snapshot: await look(ctx) };
      const { chain, added, began, position } = await pass(job);
      const { id, node, from, until } = chain;
      await runtime.store.write(ARCHIVE, { node, at: clock.now(), until, failed: null, chain: id, position });
      const [cluster, bytes] = [topology.name, bytesOf(chain)];
      return { cluster, place: store.place, chain: id, node, from, until, bytes, added, began };
    } catch (error) {
      const none = { node: null, until: null, chain: null, position: null };
      const note = (await runtime.store.read(ARCHIVE)) ?? none;
      if (!signal.aborted)
        await runtime.store.write(ARCHIVE, { ...note, at: clock.now(), failed: explain(error) });
      throw error;
    }
  });
}

type Passed = Pick<ArchiveResult, "added" | "began"> & { chain: Chain; position: ArchivePosition };

async function pass(job: ArchiveJob): Promise<Passed> {
  const { ctx, snapshot } = job;
  const note = await ctx.runtime.store.read(ARCHIVE);
  const known = note?.chain == null ? null : await knownChain(job, note.chain);
  if (note?.position == null || known === null || known.ended !== null)
    return fresh(job, "there was none before");
  const node = ctx.topology.redis.nodes.find(({ id }) => id === known.node);
  const moving = reasonToMove(snapshot, known.node);
  const isUp = snapshot.nodes.find((each) => each.node === known.node)?.state === "up";
  if (node === undefined || !isUp) return end(job, known, moving ?? `${known.node} is gone`);
  const place = await placeOf(ctx, node, job.doing);
  const seen = await seeAof(ctx, place);
  if (seen === null) return end(job, known, `${node.id} has no append-only file now`);
  const broken = reasonToEnd(known, note.position, seen);
  if (broken !== null) return end(job, known, broken);
  const { chain: grown, whole: isWhole } = await growChain(job, known, seen, place);
  const reach = isWhole ? reachOf(snapshot, grown) : lastTimeOf(grown);
  const whole = { ...grown, until: Math.max(known.until, reach) };
  if (moving !== null) return end(job, whole, moving);
  if (isRewritten(known, seen)) return goOnElsewhere(job, node, whole, seen);
  await writeChain(job.store, whole);
  if (snapshot.observedAt - whole.from > LONGEST_CHAIN_MS) await askRewrite(ctx, node, job.doing);
  return { chain: whole, added: bytesOf(whole) - bytesOf(known), began: null, position: seen.position };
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

/** A chain that was begun before archives said whose they are is ours; what a copied note tells of is the original's. */
function oursOf({ origin }: ArchiveJob, noted: Chain | null): Chain | null {
  if (noted === null || (noted.origin !== null && noted.origin.id !== origin?.id)) return null;
  return { ...noted, origin };
}

/**
 * The server has begun a new base, and nothing went past its files: what follows is complete from the first command on. So is
 * the old chain up to there, unless another base came and went in between, and its increments with it.
 */
async function goOnElsewhere(job: ArchiveJob, node: RedisNode, old: Chain, seen: AofSeen): Promise<Passed> {
  const why = `${node.id} has rewritten its append-only file`;
  const next = await beginChain(job, await placeOf(job.ctx, node, job.doing), seen);
  const until = isNextBase(old, seen) ? Math.max(old.until, next.from) : old.until;
  await writeChain(job.store, { ...old, until, ended: why });
  return begun(job, next, why, seen);
}

async function end(job: ArchiveJob, chain: Chain, why: string) {
  await writeChain(job.store, { ...chain, ended: why });
  return fresh(job, why);
}

async function fresh(job: ArchiveJob, why: string): Promise<Passed> {
  const { ctx, doing } = job;
  const source = chooseSource(job.snapshot);
  const node = ctx.topology.redis.nodes.find(({ id }) => id === source?.node);
  if (source === null || node === undefined)
    throw new VedetteError(`${doing}: there is no node to take it from`, { next: "vedette status" });
  await job.store.prepare(archiverOf({ cluster: ctx.topology.name, origin: job.origin }));
  ctx.report(`a new chain from ${node.id}, ${source.why}: ${why}`);
  const place = await placeOf(ctx, node, doing);
  const seen = await freshBase(job, place);
  await ctx.runtime.data.release(node.id, "archive", null);
  return begun(job, await beginChain(job, place, seen), why, seen);
}

/** Clears up after a chain was begun. */
async function begun(job: ArchiveJob, chain: Chain, why: string, { position }: AofSeen): Promise<Passed> {
  const { topology, runtime } = job.ctx;
  await forgetOutlived(job);
  // The files that we held of another node would stay on its disk for good. One that is out of reach has its turn another time.
  for (const { id } of topology.redis.nodes.filter((each) => each.id !== chain.node))
    await runtime.data.release(id, "archive", null).catch(() => {});
  return { chain, added: bytesOf(chain), began: why, position };
}

/** The archive grows all the same when an old part of it cannot be deleted, and the next time tries again. */
async function forgetOutlived({ ctx, store }: ArchiveJob): Promise<void> {
  const { own } = await chainsOf(store, await ownerOf(ctx));
  for (const chain of outlived(own, ctx.topology.backup.archiveKeepMs, ctx.clock.now()))
    await deleteChain(store, chain).catch((error: unknown) =>
      ctx.report(`could not delete ${chain.id}, which is older than archiveKeep: ${explain(error)}`),
    );
}
