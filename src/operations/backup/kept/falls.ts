import { keyFall, nothingKept, type KeyFall } from "../../../cluster/key-fall.ts";
import type { KeysKept } from "../../../cluster/upkeep-seen.ts";
import { explain } from "../../../errors.ts";
import type { Context } from "../../context.ts";
import type { Verb } from "../../verb.ts";
import {
  countVolatileKeys,
  isBad,
  isGood,
  totalOf,
  manifestText,
  type BackupManifest,
  type SampledKey,
} from "../manifest.ts";
import type { BackupStore } from "../store/store.ts";
import { catalogOf, chosenToChange, keptOf, type Shelf } from "./catalog.ts";
import { ownerOf } from "./owner.ts";
import { KEYS } from "../../../runtimes/notes.ts";

function keysOf({ id, time, expected }: BackupManifest, place: string): KeysKept {
  const { keys, samples } = expected;
  const ends = samples.flatMap((sample) => findExpiryTime(sample) ?? []);
  return { id, place, time: Date.parse(time), keys, expires: countVolatileKeys(expected), ends, fell: null };
}

/**
 * Returns when a key disappears (wall clock ms), or null if it has neither a key TTL nor field TTLs. A hash that keeps a
 * field without a TTL counts as volatile in INFO, so it gets a time that never comes.
 */
function findExpiryTime({ expiresAt, fieldTtls }: SampledKey): number | null {
  if (expiresAt <= 0 && fieldTtls === undefined) return null;
  const times = [expiresAt, fieldTtls?.lastExpiresAt ?? -1].filter((time) => time > 0);
  return Math.min(...times, Number.MAX_SAFE_INTEGER);
}

/** The fall in keys from an earlier backup to a later one; null when it is about as many keys, or more. */
export function fallBetween(before: BackupManifest, after: BackupManifest): KeyFall | null {
  return keyFall(keysOf(before, ""), after.expected.keys, Date.parse(after.time));
}

/** It stays: far fewer keys were there at the next one, and nobody has said that it was meant so. */
export function isBeforeFall({ fall, released }: BackupManifest): boolean {
  return fall !== null && !released;
}

/**
 * Of those that were made before `newest`, the last good one that has what has gone since; null when nothing has, or a person has
 * let it go.
 */
export function fullerThan(
  newest: BackupManifest,
  backups: readonly BackupManifest[],
): BackupManifest | null {
  const before = backups.find((each) => each.time < newest.time && isGood(each) && isBeforeFall(each));
  return before !== undefined && fallBetween(before, newest) !== null ? before : null;
}

/**
 * Looks whether keys have gone since the backup before this one, and has that one stay then. Nothing that fails here makes the new
 * one worse: it is told, and goes on.
 */
export async function compareWithLast(ctx: Context, store: BackupStore, made: BackupManifest): Promise<void> {
  if (isBad(made)) return;
  try {
    const owner = await ownerOf(ctx);
    const { backups } = await catalogOf(store, owner);
    const earlier = backups.filter((each) => each.id !== made.id && each.time <= made.time && !isBad(each));
    const known = await ctx.runtime.store.read(KEYS);
    const last = earlier[0] === undefined ? null : keysOf(earlier[0], store.place);
    await ctx.runtime.store.write(KEYS, stillExpected(known ?? last, keysOf(made, store.place)));
    // Keys may have gone, and others have come since.
    const seen = known?.fell == null ? undefined : earlier.find(({ id }) => id === known.id);
    if (known?.fell && seen !== undefined) await keep(ctx, store, seen, known.fell);
    // Of one that nobody could load nobody knows whether it can be restored.
    // Nor whether those are ours that our history does not know.
    const own = earlier.filter((each) => owner.remembers(keptOf(each)));
    for (const before of new Set([earlier, own].flatMap((each) => [each[0], each.find(isGood)]))) {
      if (before === undefined || before === seen || fallBetween(before, made) === null) continue;
      await keep(ctx, store, before, { time: Date.parse(made.time), keys: totalOf(made.expected.keys) });
    }
  } catch (error) {
    ctx.report(`could not compare ${made.id} with the backups before it: ${explain(error)}`);
  }
}

/** Has a backup stay, unless a person has let it go already. */
async function keep(
  ctx: Context,
  store: BackupStore,
  backup: BackupManifest,
  { time, keys }: { time: number; keys: number },
): Promise<void> {
  const { id, fall, released, expected } = backup;
  if (released || fall !== null) return;
  const marked: BackupManifest = { ...backup, fall: { time: new Date(time).toISOString(), keys } };
  await store.replace(`${id}.json`, manifestText(marked));
  ctx.report(
    `most keys are gone since ${id}, which has ${totalOf(expected.keys)}: it is kept until you let it go (vedette backup release ${id})`,
  );
}

/** The keys known before, as long as most of them are missing, and else the keys that are there now. */
function stillExpected(known: KeysKept | null, made: KeysKept): KeysKept {
  return known !== null && keyFall(known, made.keys, made.time) !== null ? known : made;
}

/** For backups that a person has let go or deleted: what they held is not missed any more. */
export async function missNoMore({ runtime, clock }: Context, ids: readonly string[]): Promise<void> {
  const known = await runtime.store.read(KEYS);
  if (known !== null && known.id !== null && ids.includes(known.id))
    await runtime.store.write(KEYS, nothingKept(clock.now()));
}

/** A person says that keys were deleted on purpose: the backup that has them need not be kept for that. */
export const releaseVerb: Verb<
  Shelf & { ids: readonly string[] },
  { chosen: BackupManifest[] },
  { released: readonly string[] }
> = {
  propose: async (ctx, { store, owner, ids }) => {
    const catalog = await catalogOf(store, owner);
    // A backup that somebody has deleted may be missed all the same.
    const missed = (await ctx.runtime.store.read(KEYS))?.id;
    const there = ids.filter((id) => id !== missed || catalog.backups.some((each) => each.id === id));
    const chosen = chosenToChange({ store, owner }, catalog, there, "letting backups go");
    return { plan: { chosen }, question: null };
  },
  run: async (ctx, { store, ids }, { chosen }) => {
    await release(store, chosen);
    await missNoMore(ctx, ids);
    return { released: ids };
  },
};

/** From now on they may go as all others do. */
export async function release(store: BackupStore, backups: readonly BackupManifest[]): Promise<void> {
  for (const each of backups)
    await store.replace(`${each.id}.json`, manifestText({ ...each, released: true }));
}
