import { join } from "node:path";
import { withExpired } from "./expired.ts";
import { fromPath, loadedFrom } from "./from-path.ts";
import type { BroughtData, RestoreSource, SourceRequest } from "./source.ts";
import { VedetteError, explain } from "../../errors.ts";
import { findBackup } from "../backup/kept/catalog.ts";
import type { BackupManifest } from "../backup/manifest.ts";
import { fetchRdb } from "../backup/proof/fetch-rdb.ts";
import { NoMemory } from "../backup/proof/scratch-server.ts";
import { verifyRdb } from "../backup/proof/verify.ts";
import { databasesFor } from "../plans/load-settings.ts";
import { installedServer } from "../inspect/installed.ts";
import { chainsOf, keptOf, type Chains } from "../backup/archive/chain-store.ts";
import { chainsFor, moment, spansOf, type Chain } from "../backup/archive/chain.ts";
import { leftBy, meant, whereOf } from "../backup/kept/owner.ts";
import { rebuild } from "../backup/archive/rebuild.ts";

/** Throws, with nothing touched, for whatever cannot be brought here whole and loaded. */
export async function bringHere(request: SourceRequest): Promise<RestoreSource> {
  return withExpired(request, await bring(request));
}

async function bring(request: SourceRequest): Promise<BroughtData> {
  const time = timeOf(request.what);
  if (time !== null) return fromArchive(request, time);
  return namesPath(request.what) ? fromPath(request) : fromBackup(request);
}

/** Whether what is to be restored is somebody's file or directory, and no backup's id. */
export function namesPath(what: string): boolean {
  return /[/\\]|\.rdb\b/.test(what);
}

/** Wall clock ms of a moment in the form in which a restore notes it; null for anything else. */
function timeOf(what: string): number | null {
  return /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/.test(what) ? Date.parse(what) : null;
}

/**
 * A backup of the store, fetched, loaded and compared with what its source held. One that was proved before is taken as it
 * is where there is no memory for it beside the cluster, which ends before it is loaded.
 */
async function fromBackup(request: SourceRequest): Promise<BroughtData> {
  const { ctx, store, owner, what, identities, dir, doing, signal } = request;
  const manifest = await findBackup(store, owner, what, doing);
  const rdb = join(dir, "dump.rdb");
  const onBytes = (done: number) => request.onBytes(done, manifest.bytes);
  await fetchRdb({ store, manifest, identities, doing, signal, onBytes }, rdb);
  const memoryBytes = await memoryOf(request, manifest, rdb);
  const { expected } = manifest;
  return {
    what: manifest.id,
    place: store.place,
    rdb,
    keys: expected.keys,
    expires: expected.expires,
    size: { memoryBytes, rdbBytes: manifest.rdb.bytes, databases: databasesFor(expected.keys) },
    serverVersion: (await installedServer(ctx, doing)).version,
  };
}

/** What a server takes that has loaded it: bytes. Throws for a backup that is not good. */
async function memoryOf(
  { ctx, doing, signal }: SourceRequest,
  { id, expected, databases, memoryBytes, verified: before }: BackupManifest,
  rdb: string,
): Promise<number> {
  const use = { rdb, databases, doing: `${doing}: loading it`, signal };
  try {
    const { verified, memoryBytes: found } = await verifyRdb(ctx, use, { expected, memoryBytes, full: null });
    if (verified.ok) return found;
    throw new VedetteError(`${doing}: ${id} is not good: ${verified.problems.join("; ")}`, {
      next: "take another one: vedette backup list",
    });
  } catch (error) {
    if (!(error instanceof NoMemory) || before?.ok !== true) throw error;
    ctx.report(`${error.message}; it was proved at ${before.at}, and is not loaded again before`);
    return memoryBytes;
  }
}

/** What the cluster held at a moment (wall clock ms), from the archive of append-only files. */
async function fromArchive(request: SourceRequest, time: number): Promise<BroughtData> {
  const { store, owner, doing } = request;
  const found = await chainsOf(store, owner);
  const chains = meant(owner, found.own, found.others);
  const reaching = chainsFor(chains, time);
  if (reaching.length === 0) throw outOfReach(doing, store.place, chains, found);
  const path = await firstWhole(request, reaching, time);
  return { ...(await loadedFrom(request, path)), what: request.what, place: store.place };
}

/** One that is damaged, or that somebody else has put there, hides none that reaches the same time. */
async function firstWhole(request: SourceRequest, chains: readonly Chain[], time: number): Promise<string> {
  const { ctx, signal } = request;
  let first: unknown = null;
  for (const chain of chains) {
    ctx.report(`from the archive of ${chain.node}, ${chain.id}`);
    try {
      return await rebuild({ ...request, chain, time });
    } catch (error) {
      signal.throwIfAborted();
      first ??= error;
      if (chain !== chains.at(-1)) ctx.report(`${explain(error)}; another one reaches that time, too`);
    }
  }
  throw first;
}

function outOfReach(
  doing: string,
  place: string,
  chains: readonly Chain[],
  { others, unread }: Chains,
): VedetteError {
  const spans = spansOf(chains).map(({ from, until }) => `${moment(from)} to ${moment(until)}`);
  const [shut] = unread;
  const hidden = shut === undefined ? "" : `; ${shut.id} cannot be read: ${shut.why}`;
  const [other] = leftBy(others.map(keptOf));
  if (spans.length === 0 && other !== undefined)
    return new VedetteError(
      `${doing}: ${place} has no archive of this cluster's own${hidden}; what is there is of ${whereOf(other)}`,
      { next: `vedette backup adopt ${other.name}, if this cluster has taken the place of that one` },
    );
  if (spans.length === 0)
    return new VedetteError(`${doing}: ${place} has no archive of append-only files${hidden}`, {
      next: "backup.pointInTime: true begins one; vedette backup list shows the backups",
    });
  return new VedetteError(`${doing}: the archive in ${place} does not reach it${hidden}`, {
    next: `it reaches from ${spans.join(", and from ")}`,
  });
}
