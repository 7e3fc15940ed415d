import { createEmptyKeyCountBaseline } from "../../../cluster/key-count-drop.ts";
import { describeError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { vedette } from "../../../base/remedy.ts";
import type { Context } from "../../../engine/context.ts";
import type { Operation } from "../../../engine/operation.ts";
import {
  getBackupOwnershipFields,
  hasFailedVerification,
  hasPassedVerification,
  sumKeyCounts,
  serializeManifest,
  type BackupManifest,
} from "../backup-manifest.ts";
import type { BackupStore } from "../store/backup-store.ts";
import { readBackupCatalog, selectBackupsToModify, type BackupRepository } from "./backup-catalog.ts";
import { loadBackupOwnerIdentity } from "./backup-ownership.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../../state/state-records.ts";
import { toKeyBaseline, findKeyDropBetween, chooseKeyBaseline } from "./key-drop-decision.ts";

/**
 * Compares a new backup with the previous ones, and pins those after which the key count dropped sharply.
 * Errors are reported but do not fail the new backup.
 */
export async function pinBackupsOnKeyDrop(
  ctx: Context,
  store: BackupStore,
  created: BackupManifest,
): Promise<void> {
  // The key count of an isolated source may be outdated.
  if (hasFailedVerification(created) || created.source.isIsolated) return;
  try {
    const owner = await loadBackupOwnerIdentity(ctx);
    const { backups } = await readBackupCatalog(store, owner);
    const earlier = backups.filter(
      (backup) => backup.id !== created.id && backup.time <= created.time && !hasFailedVerification(backup),
    );
    const baseline = await ctx.runtime.store.read(KEY_COUNT_BASELINE_RECORD);
    const last = earlier[0] === undefined ? null : toKeyBaseline(earlier[0], store.location);
    await ctx.runtime.store.write(
      KEY_COUNT_BASELINE_RECORD,
      chooseKeyBaseline(baseline ?? last, toKeyBaseline(created, store.location)),
    );
    // A drop that was recorded earlier counts even if new keys have since restored the total.
    const beforeRecordedDrop =
      baseline?.drop == null ? undefined : earlier.find(({ id }) => id === baseline.id);
    if (baseline?.drop && beforeRecordedDrop !== undefined)
      await pinBackup(ctx, store, beforeRecordedDrop, baseline.drop);
    // Also consider the last verified backup, because an unverified one may not be restorable, and the last
    // ones in this cluster's history, because the others may be forged.
    const own = earlier.filter((backup) => owner.isInHistory(getBackupOwnershipFields(backup)));
    const ordinary = earlier.filter(({ source }) => !source.isIsolated);
    for (const before of new Set(
      [earlier, own, ordinary].flatMap((candidates) => [
        candidates[0],
        candidates.find(hasPassedVerification),
      ]),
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
    ctx.report(`could not compare ${created.id} with earlier backups: ${describeError(error)}`);
  }
}

/** Pins a backup by recording the key-count drop in its manifest, unless it is already pinned or released. */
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
    `the key count has dropped sharply since ${id} (${sumKeyCounts(expected.keys)} keys); that backup is pinned and will not be pruned until you run ${formatAdvice(vedette`backup release ${id}`)}`,
  );
}

/**
 * Clears the key baseline if it belongs to one of these released or deleted backups, so that its keys are no
 * longer reported as missing.
 */
export async function clearKeyCountBaseline(
  { runtime, clock }: Context,
  ids: readonly string[],
): Promise<void> {
  const baseline = await runtime.store.read(KEY_COUNT_BASELINE_RECORD);
  if (baseline !== null && baseline.id !== null && ids.includes(baseline.id))
    await runtime.store.write(KEY_COUNT_BASELINE_RECORD, createEmptyKeyCountBaseline(clock.now()));
}

/**
 * Implements `vedette backup release`: unpins backups after the operator confirms that the keys were deleted
 * on purpose.
 */
export const unpinBackupsOperation: Operation<
  BackupRepository & { ids: readonly string[] },
  { toRelease: BackupManifest[] },
  { released: readonly string[] }
> = {
  propose: async (ctx, { store, owner, ids }) => {
    const catalog = await readBackupCatalog(store, owner);
    // The key baseline may refer to a backup that has already been deleted.
    const baselineId = (await ctx.runtime.store.read(KEY_COUNT_BASELINE_RECORD))?.id;
    const idsToSelect = ids.filter(
      (id) => id !== baselineId || catalog.backups.some((backup) => backup.id === id),
    );
    const toRelease = selectBackupsToModify({ store, owner }, catalog, idsToSelect, "releasing backups");
    return { plan: { toRelease }, question: null };
  },
  run: async (ctx, { store, ids }, { toRelease }) => {
    await unpinBackups(store, toRelease);
    await clearKeyCountBaseline(ctx, ids);
    return { released: ids };
  },
};

/** Marks backups as released, so that retention prunes them like any other. */
export async function unpinBackups(store: BackupStore, backups: readonly BackupManifest[]): Promise<void> {
  for (const backup of backups)
    await store.replace(`${backup.id}.json`, serializeManifest({ ...backup, released: true }));
}
