import { detectKeyCountDrop, createEmptyKeyBaseline, type KeyCountDrop } from "../../../cluster/key-fall.ts";
import type { KeyCountBaseline } from "../../../cluster/upkeep-seen.ts";
import { describeError } from "../../../errors.ts";
import type { Context } from "../../context.ts";
import type { Operation } from "../../verb.ts";
import {
  countVolatileKeys,
  hasFailedVerification,
  hasPassedVerification,
  sumKeyCounts,
  serializeManifest,
  type BackupManifest,
  type SampledKey,
} from "../manifest.ts";
import type { BackupStore } from "../store/store.ts";
import {
  readBackupCatalog,
  selectBackupsToModify,
  summarizeBackup,
  type BackupRepository,
} from "./catalog.ts";
import { loadBackupOwner } from "./owner.ts";
import { KEY_COUNTS_RECORD } from "../../../runtimes/notes.ts";

function toKeyBaseline({ id, time, expected }: BackupManifest, location: string): KeyCountBaseline {
  const { keys, samples } = expected;
  const expiryTimes = samples.flatMap((sample) => findExpiryTime(sample) ?? []);
  return {
    id,
    place: location,
    time: Date.parse(time),
    keys,
    expires: countVolatileKeys(expected),
    ends: expiryTimes,
    fell: null,
  };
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
export function findKeyDropBetween(before: BackupManifest, after: BackupManifest): KeyCountDrop | null {
  return detectKeyCountDrop(toKeyBaseline(before, ""), after.expected.keys, Date.parse(after.time));
}

/** It stays: far fewer keys were there at the next one, and nobody has said that it was meant so. */
export function isPinnedByKeyDrop({ fall, released }: BackupManifest): boolean {
  return fall !== null && !released;
}

/**
 * Of those that were made before `newest`, the last good one that has what has gone since; null when nothing has, or a person has
 * let it go.
 */
export function findBackupBeforeKeyDrop(
  newest: BackupManifest,
  backups: readonly BackupManifest[],
): BackupManifest | null {
  const before = backups.find(
    (backup) => backup.time < newest.time && hasPassedVerification(backup) && isPinnedByKeyDrop(backup),
  );
  return before !== undefined && findKeyDropBetween(before, newest) !== null ? before : null;
}

/**
 * Looks whether keys have gone since the backup before this one, and has that one stay then. Nothing that fails here makes the new
 * one worse: it is told, and goes on.
 */
export async function pinBackupsOnKeyDrop(
  ctx: Context,
  store: BackupStore,
  created: BackupManifest,
): Promise<void> {
  if (hasFailedVerification(created)) return;
  try {
    const owner = await loadBackupOwner(ctx);
    const { backups } = await readBackupCatalog(store, owner);
    const earlier = backups.filter(
      (backup) => backup.id !== created.id && backup.time <= created.time && !hasFailedVerification(backup),
    );
    const baseline = await ctx.runtime.store.read(KEY_COUNTS_RECORD);
    const last = earlier[0] === undefined ? null : toKeyBaseline(earlier[0], store.place);
    await ctx.runtime.store.write(
      KEY_COUNTS_RECORD,
      chooseKeyBaseline(baseline ?? last, toKeyBaseline(created, store.place)),
    );
    // Keys may have gone, and others have come since.
    const beforeRecordedDrop =
      baseline?.fell == null ? undefined : earlier.find(({ id }) => id === baseline.id);
    if (baseline?.fell && beforeRecordedDrop !== undefined)
      await pinBackup(ctx, store, beforeRecordedDrop, baseline.fell);
    // Of one that nobody could load nobody knows whether it can be restored.
    // Nor whether those are ours that our history does not know.
    const own = earlier.filter((backup) => owner.isInHistory(summarizeBackup(backup)));
    for (const before of new Set(
      [earlier, own].flatMap((candidates) => [candidates[0], candidates.find(hasPassedVerification)]),
    )) {
      if (
        before === undefined ||
        before === beforeRecordedDrop ||
        findKeyDropBetween(before, created) === null
      )
        continue;
      await pinBackup(ctx, store, before, {
        time: Date.parse(created.time),
        keys: sumKeyCounts(created.expected.keys),
      });
    }
  } catch (error) {
    ctx.report(`could not compare ${created.id} with the backups before it: ${describeError(error)}`);
  }
}

/** Has a backup stay, unless a person has let it go already. */
async function pinBackup(
  ctx: Context,
  store: BackupStore,
  backup: BackupManifest,
  { time, keys }: { time: number; keys: number },
): Promise<void> {
  const { id, fall, released, expected } = backup;
  if (released || fall !== null) return;
  const pinned: BackupManifest = { ...backup, fall: { time: new Date(time).toISOString(), keys } };
  await store.replace(`${id}.json`, serializeManifest(pinned));
  ctx.report(
    `most keys are gone since ${id}, which has ${sumKeyCounts(expected.keys)}: it is kept until you let it go (vedette backup release ${id})`,
  );
}

/** The keys known before, as long as most of them are missing, and else the keys that are there now. */
function chooseKeyBaseline(baseline: KeyCountBaseline | null, created: KeyCountBaseline): KeyCountBaseline {
  return baseline !== null && detectKeyCountDrop(baseline, created.keys, created.time) !== null
    ? baseline
    : created;
}

/** For backups that a person has let go or deleted: what they held is not missed any more. */
export async function clearKeyBaseline({ runtime, clock }: Context, ids: readonly string[]): Promise<void> {
  const baseline = await runtime.store.read(KEY_COUNTS_RECORD);
  if (baseline !== null && baseline.id !== null && ids.includes(baseline.id))
    await runtime.store.write(KEY_COUNTS_RECORD, createEmptyKeyBaseline(clock.now()));
}

/** A person says that keys were deleted on purpose: the backup that has them need not be kept for that. */
export const releaseBackupsOperation: Operation<
  BackupRepository & { ids: readonly string[] },
  { chosen: BackupManifest[] },
  { released: readonly string[] }
> = {
  propose: async (ctx, { store, owner, ids }) => {
    const catalog = await readBackupCatalog(store, owner);
    // A backup that somebody has deleted may be missed all the same.
    const baselineId = (await ctx.runtime.store.read(KEY_COUNTS_RECORD))?.id;
    const idsToSelect = ids.filter(
      (id) => id !== baselineId || catalog.backups.some((backup) => backup.id === id),
    );
    const chosen = selectBackupsToModify({ store, owner }, catalog, idsToSelect, "letting backups go");
    return { plan: { chosen }, question: null };
  },
  run: async (ctx, { store, ids }, { chosen }) => {
    await releaseBackups(store, chosen);
    await clearKeyBaseline(ctx, ids);
    return { released: ids };
  },
};

/** From now on they may go as all others do. */
export async function releaseBackups(store: BackupStore, backups: readonly BackupManifest[]): Promise<void> {
  for (const backup of backups)
    await store.replace(`${backup.id}.json`, serializeManifest({ ...backup, released: true }));
}
