import { join, dirname } from "node:path";
import { appendFile, rename, stat } from "node:fs/promises";
import { fromPath, loadedFrom, SAVE_MS } from "./from-path.ts";
import type { BroughtData, RestoreSource, SourceRequest } from "./source.ts";
import { VedetteError, explain } from "../../errors.ts";
import { findBackup, includeHiddenBackup } from "../backup/kept/catalog.ts";
import { countVolatileKeys, type BackupManifest, type KeyCounts } from "../backup/manifest.ts";
import { fetchRdb } from "../backup/proof/fetch-rdb.ts";
import { NoMemory, withScratch } from "../backup/proof/scratch-server.ts";
import { verifyRdb, assertMemory } from "../backup/proof/verify.ts";
import { tryIncludeHidden, type BackupStore } from "../backup/store/store.ts";
import { databasesFor } from "../plans/load-settings.ts";
import { installedServer } from "../inspect/installed.ts";
import { chainsOf, keptOf, type Chains } from "../backup/archive/chain-store.ts";
import { chainsFor, filesOf, moment, spansOf, type Chain } from "../backup/archive/chain.ts";
import { leftBy, meant, whereOf } from "../backup/kept/owner.ts";
import { rebuild } from "../backup/archive/rebuild.ts";
import { endIn, expiredIn } from "../backup/proof/check-rdb.ts";
import { runProgram } from "../programs.ts";
import { askInfo } from "../../redis/client.ts";
import { countsOf } from "../backup/snapshot.ts";
import { encoded } from "../../redis/replication-stream.ts";

/**
 * Throws, with nothing touched, for whatever cannot be brought here whole and loaded.
 *
 * Keys that have run out since the data was written are counted: a master deletes them as soon as it has loaded them. With
 * `keepExpired` they stay, without a lifetime.
 */
export async function bringHere(request: SourceRequest): Promise<RestoreSource> {
  const data = await bring(request);
  const { version: serverVersion } = await installedServer(request.ctx, request.doing);
  const expired = await readThrough(request, data.rdb);
  const kept = expired > 0 && request.keepExpired ? await revived(request, data) : {};
  return { ...data, ...kept, serverVersion, expired };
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
  const { ctx, owner, what, identities, dir, doing, signal } = request;
  const { store } = await includeHiddenBackup(request, what, ctx.report);
  const manifest = await findBackup({ store, owner }, what, doing);
  const rdb = join(dir, "dump.rdb");
  const onBytes = (done: number) => request.onBytes(done, manifest.bytes);
  await fetchRdb({ store, manifest, identities, doing, signal, onBytes }, rdb);
  const { counts, memoryBytes, problems } = await verifyForRestore(request, manifest, rdb);
  return {
    what: manifest.id,
    place: store.place,
    rdb,
    keys: counts.keys,
    expires: countVolatileKeys(counts),
    size: { memoryBytes, rdbBytes: manifest.rdb.bytes, databases: databasesFor(counts.keys) },
    ignoredProblems: problems,
  };
}

/**
 * Verifies an RDB whose checksums match its manifest.
 *
 * @returns its keys, the memory that it needs (bytes), and the problems that `force` has overridden
 * @throws if no server can load it, and without `force` also if it differs from its source or cannot be verified
 */
async function verifyForRestore(
  { ctx, doing, signal, force }: SourceRequest,
  { id, expected, databases, memoryBytes, verified: before }: BackupManifest,
  rdb: string,
): Promise<{ counts: KeyCounts; memoryBytes: number; problems: string[] }> {
  const use = { rdb, databases, doing: `${doing}: loading it`, signal };
  const override = `run vedette restore ${id} --force to restore it anyway (its checksum matches)`;
  try {
    const { verified, counts, ...found } = await verifyRdb(ctx, use, { expected, memoryBytes, full: null });
    const { ok, problems } = verified;
    if (counts !== null && (ok || force)) return { counts, memoryBytes: found.memoryBytes, problems };
    throw new VedetteError(`${doing}: ${id} is not good: ${problems.join("; ")}`, {
      next: `choose another backup (vedette backup list)${counts === null ? "" : `, or ${override}`}`,
    });
  } catch (error) {
    if (!(error instanceof NoMemory)) throw error;
    if (before?.ok === true) {
      ctx.report(`${error.message}; it was proved at ${before.at}, and is not loaded again before`);
      return { counts: expected, memoryBytes, problems: [] };
    }
    if (!force)
      throw new VedetteError(`${doing}: ${id} cannot be verified`, {
        cause: error,
        next: `${error.next}; or ${override}`,
      });
    const problems = [...(before?.problems ?? []), "there is not enough memory to verify it"];
    return { counts: expected, memoryBytes, problems };
  }
}

/** The data that the cluster held at a moment (wall clock ms), from the archive of append-only files. */
async function fromArchive(request: SourceRequest, time: number): Promise<BroughtData> {
  const { owner, doing } = request;
  const store = await includeHiddenChains(request, time);
  const found = await chainsOf(store, owner);
  const chains = meant(owner, found.own, found.others);
  const reaching = chainsFor(chains, time);
  if (reaching.length === 0) throw outOfReach(doing, store.place, chains, found);
  const path = await firstWhole({ ...request, store }, reaching, time);
  return { ...(await loadedFrom(request, path)), what: request.what, place: store.place };
}

/** An archive can have millions of object versions, so this lists them only if the visible files do not reach `time`. */
async function includeHiddenChains({ ctx, store, owner }: SourceRequest, time: number): Promise<BackupStore> {
  if (store.includeHidden === undefined) return store;
  const { own, others } = await chainsOf(store, owner);
  const visible = new Set((await store.list()).map(({ name }) => name));
  const isComplete = (chain: Chain) => filesOf(chain).every((file) => visible.has(file));
  if (chainsFor(meant(owner, own, others), time).some(isComplete)) return store;
  return tryIncludeHidden(store, "chain-", ctx.report);
}

/** A chain that is damaged, or that somebody else has put there, hides none that reaches the same time. */
async function firstWhole(request: SourceRequest, chains: readonly Chain[], time: number): Promise<string> {
  const { ctx, signal } = request;
  let first: unknown = null;
  for (const chain of chains) {
    ctx.report(`from the archive of ${chain.node}, ${chain.id}`);
    try {
      return await rebuild(request, chain, time);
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

/**
 * The number of keys that have run out. Throws for a file with anything behind its data.
 *
 * An RDB becomes the beginning of a node's append-only file, and there Redis carries out what stands behind it (aof.c,
 * loadSingleAppendOnlyFile), past all that refuses it to clients: `ACL SETUSER` made an administrator of whoever had put a backup where
 * ours are. A server that loads the file as an RDB never looks there.
 */
async function readThrough({ ctx, doing, signal }: SourceRequest, rdb: string): Promise<number> {
  const program = await ctx.runtime.program("redis-check-rdb", { dir: dirname(rdb) });
  const reading = `${doing}: reading it through`;
  const said = await runProgram(reading, program, [rdb], { signal });
  const [expired, end] = [expiredIn(said), endIn(said)];
  if (expired === null || end === null) throw new VedetteError(`${reading}: redis-check-rdb does not tell`);
  const behind = (await stat(rdb)).size - end;
  if (behind === 0) return expired;
  throw new VedetteError(
    `${doing}: there are ${behind} bytes behind its data, which nodes would carry out as commands; nothing was touched`,
    { next: "see who has written that file, and take another one (vedette backup list)" },
  );
}

/** Takes the lifetime of every key whose time is over, in the database that is selected. */
const PERSIST = `pcall(redis.replicate_commands)
local cursor = '0'
repeat
  local found = redis.call('SCAN', cursor, 'COUNT', 1000)
  cursor = found[1]
  for _, key in ipairs(found[2]) do
    if redis.call('PTTL', key) == 0 then redis.call('PERSIST', key) end
  end
until cursor == '0'`;

/**
 * Writes the data anew, with keys that have run out and have no lifetime any more.
 *
 * No client sees such a key, and whoever writes to it deletes it. Only commands of an append-only file find it: while a
 * server loads, no time is over (db.c, keyIsExpired). So the data becomes the beginning of one, and ours stand behind it.
 */
async function revived(
  { ctx, doing, dir, signal }: SourceRequest,
  { rdb, keys, size }: BroughtData,
): Promise<Pick<RestoreSource, "keys" | "expires">> {
  const taking = `${doing}: taking their lifetime from keys that have run out`;
  assertMemory(ctx, taking, size.memoryBytes);
  const file = "revive.aof";
  await rename(rdb, join(dir, file));
  const commands = Object.keys(keys).flatMap((db) => [
    ["SELECT", db.slice(2)],
    ["EVAL", PERSIST, "0"],
  ]);
  await appendFile(join(dir, file), Buffer.concat(commands.map(encoded)));
  // `readThrough` has checked that the RDB is followed by no commands other than these.
  const appendOnly = { dir: null, file, commands: ["EVAL", "SAVE"] };
  const use = { rdb, databases: size.databases, appendOnly, doing: taking, signal };
  return withScratch(ctx, use, async (redis) => {
    await redis.callWithin(SAVE_MS, "SAVE");
    const counts = countsOf(await askInfo(redis, "keyspace"));
    return { keys: counts.keys, expires: countVolatileKeys(counts) };
  });
}
