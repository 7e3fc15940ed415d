import { listOpenIncidents, type Incident } from "../../../cluster/incident.ts";
import { describeError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { vedette } from "../../../base/remedy.ts";
import type { Context } from "../../../engine/context.ts";
import {
  getBackupOwnershipFields,
  hasFailedVerification,
  hasPassedVerification,
  sumKeyCounts,
  serializeManifest,
  type BackupManifest,
} from "../../../data/catalog/backup-manifest.ts";
import type { BackupStore } from "../../../data/store/backup-store.ts";
import { readBackupCatalog } from "../../../data/catalog/backup-catalog.ts";
import { loadBackupOwnerIdentity } from "../../../data/catalog/backup-ownership.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../../state/state-records.ts";
import {
  toKeyBaseline,
  findKeyDropBetween,
  isPinnedByKeyDrop,
  selectRecoveryBackup,
} from "../../../data/catalog/key-drop-decision.ts";
import { fetchFlushCounts } from "../../incidents/flush-counts.ts";
import { advanceKeyBaseline } from "../../incidents/key-baseline.ts";
import { INCIDENTS_RECORD } from "../../../state/incident-record.ts";
import { openBackupStore } from "../../../data/store/open-store.ts";

/**
 * Compares a new backup with the previous ones, and pins those after which the key count dropped sharply.
 * Errors are reported but do not fail the new backup.
 */
export async function pinBackupsOnKeyDrop(
  ctx: Context,
  store: BackupStore,
  created: BackupManifest,
  readFlushes = () => fetchFlushCounts(ctx),
): Promise<void> {
  // The key count of an isolated source may be outdated.
  if (hasFailedVerification(created) || created.source.isIsolated) return;
  try {
    const { cacheDatabases } = ctx.topology.backup;
    const owner = await loadBackupOwnerIdentity(ctx);
    const { backups } = await readBackupCatalog(store, owner);
    const earlier = backups.filter(
      (backup) => backup.id !== created.id && backup.time <= created.time && !hasFailedVerification(backup),
    );
    const baseline = await ctx.runtime.store.read(KEY_COUNT_BASELINE_RECORD);
    const last = earlier[0] === undefined ? null : toKeyBaseline(earlier[0], store.location);
    const drained = await advanceKeyBaseline(
      ctx,
      baseline ?? last,
      toKeyBaseline(created, store.location),
      readFlushes,
    );
    const ignored = [...cacheDatabases, ...drained.map((db) => Number(db.slice(2)))];
    // A drop that was recorded earlier counts even if new keys have since restored the total.
    const recorded = earlier.find(({ id, released }) => id === baseline?.id && !released);
    if (baseline?.drop && recorded !== undefined)
      await pinBackup(ctx, store, recorded, {
        time: new Date(baseline.drop.time).toISOString(),
        keys: baseline.drop.keys,
      });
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
        before === recorded ||
        before.released ||
        findKeyDropBetween(before, created, ignored) === null
      )
        continue;
      await pinBackup(ctx, store, before, {
        time: created.time,
        keys: sumKeyCounts(created.expected.keys),
      });
    }
    await pinIncidentBackups(ctx, store);
  } catch (error) {
    ctx.report(`could not compare ${created.id} with earlier backups: ${describeError(error)}`);
  }
}

/**
 * Pins the backup of each open mass deletion in a store. If that backup is not verified, the incident then names a better one.
 *
 * The pin is in the manifest, because the incidents can be lost, and new keys can hide the deletion from the next backup.
 */
export async function pinIncidentBackups(ctx: Context, store: BackupStore): Promise<void> {
  const { store: records } = ctx.runtime;
  const { location } = store;
  const open = listOpenIncidents({ incidents: await records.read(INCIDENTS_RECORD) });
  for (const { id, time, backup } of open.filter((each) => each.backup?.location === location)) {
    const owner = await loadBackupOwnerIdentity(ctx);
    const { backups } = await readBackupCatalog(store, owner);
    const named = backups.find((each) => each.id === backup?.id);
    if (named === undefined) continue;
    const best = selectRecoveryBackup(named, backups, owner);
    const keys = (await records.read(KEY_COUNT_BASELINE_RECORD))?.drop?.keys ?? 0;
    const fall = named.fall ?? { time: new Date(time).toISOString(), keys };
    for (const each of new Set([named, best]))
      if (each !== undefined && !hasFailedVerification(each)) await pinBackup(ctx, store, each, fall);
    if (best === named) continue;
    const source = { backup: best && { id: best.id, location } };
    await records.update(
      INCIDENTS_RECORD,
      (all) => all?.map((each) => (each.id === id ? { ...each, ...source } : each)) ?? null,
    );
  }
}

/** Pins a backup by recording the key-count drop in its manifest. */
async function pinBackup(
  ctx: Context,
  store: BackupStore,
  backup: BackupManifest,
  fall: NonNullable<BackupManifest["fall"]>,
): Promise<void> {
  const { id, expected } = backup;
  if (isPinnedByKeyDrop(backup)) return;
  await store.replace(`${id}.json`, serializeManifest({ ...backup, fall, released: false }));
  ctx.report(
    `the key count has dropped sharply since ${id} (${sumKeyCounts(expected.keys)} keys); that backup is pinned until you acknowledge its incident, or run ${formatAdvice(vedette`backup delete ${id}`)}`,
  );
}

/**
 * Returns the backup before an acknowledged mass deletion to the retention policy.
 *
 * @returns false if the backup no longer exists, or if its store cannot be changed; the latter is reported
 */
export async function unpinBackup(
  ctx: Context,
  { id, location }: NonNullable<Incident["backup"]>,
): Promise<boolean> {
  try {
    const store = await openBackupStore(ctx, location, process.cwd(), ctx.report);
    const { backups } = await readBackupCatalog(store, await loadBackupOwnerIdentity(ctx));
    const backup = backups.find((each) => each.id === id);
    if (backup === undefined) return false;
    await store.replace(`${id}.json`, serializeManifest({ ...backup, fall: null }));
    return true;
  } catch (error) {
    ctx.report(`could not unpin ${id}, so it is not pruned: ${describeError(error)}`);
    return false;
  }
}
