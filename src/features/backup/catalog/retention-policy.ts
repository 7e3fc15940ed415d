import { KEY_DROP_MIN_KEYS } from "../../../cluster/key-count-drop.ts";
import type { BackupRetention } from "../../../config/settings/backup-settings.ts";
import type { Operation } from "../../../engine/operation.ts";
import {
  hasFailedVerification,
  hasPassedVerification,
  sumKeyCounts,
  type BackupManifest,
} from "../backup-manifest.ts";
import { getBackupOwnershipFields, type BackupRepository } from "./backup-catalog.ts";
import { deleteBackups, recheckVerifiedBackupRemains, type BackupDeletionResult } from "./delete-backups.ts";
import { isPinnedByKeyDrop } from "./key-drop-pinning.ts";
import { isFutureTimestamp } from "./future-timestamp.ts";
import type { BackupOwnerIdentity } from "./backup-ownership.ts";
import { pluralize } from "../../../base/units.ts";

export interface BackupKeepReasons {
  backup: BackupManifest;
  /** The reasons to keep the backup; empty if it may be pruned. */
  keepReasons: string[];
}

/** Returns the backups that have no reason to be kept. */
export function listPrunableBackups(decisions: readonly BackupKeepReasons[]): BackupManifest[] {
  return decisions.filter(({ keepReasons }) => keepReasons.length === 0).map(({ backup }) => backup);
}

interface PruneRequest extends BackupRepository {
  decisions: readonly BackupKeepReasons[];
}

/** Implements `vedette backup prune --apply`: deletes the backups that the retention policy does not keep. */
export const pruneBackupsOperation: Operation<
  PruneRequest,
  { toDelete: BackupManifest[] },
  BackupDeletionResult & Pick<PruneRequest, "decisions">
> = {
  propose: async (_, { store, decisions }) => {
    const toDelete = listPrunableBackups(decisions);
    const text = `Delete ${pluralize(toDelete.length, "backup")} from ${store.location}?`;
    return { plan: { toDelete }, question: toDelete.length === 0 ? null : { text, answer: "yes" } };
  },
  run: async (ctx, { decisions, ...repository }, { toDelete }) => {
    await recheckVerifiedBackupRemains(ctx, repository, toDelete);
    return { ...(await deleteBackups(ctx, repository.store, toDelete)), decisions };
  },
  toJson: ({ decisions, deleted, hidden, failed }) => ({
    ...toRetentionJson(decisions, listPrunableBackups(decisions).length > 0),
    deleted: deleted.map(({ id }) => id),
    hidden: hidden.map(({ id }) => id),
    failed: failed.map(({ id }) => id),
  }),
};

/** Returns the JSON output that lists each backup with the reasons to keep it. */
export function toRetentionJson(decisions: readonly BackupKeepReasons[], applied: boolean) {
  return {
    schema: 1,
    applied,
    backups: decisions.map(({ backup, keepReasons }) => ({ id: backup.id, keepReasons })),
  };
}

const RETENTION_PERIODS = ["hourly", "daily", "weekly", "monthly"] as const;
type RetentionPeriod = (typeof RETENTION_PERIODS)[number];

/**
 * Applies the retention policy and returns, newest first, the reasons to keep each backup.
 *
 * For each of the last N hours, days, weeks and months (local time) that have a backup that has not failed
 * verification, keeps the newest verified backup, or else the newest unverified one.
 *
 * Always keeps the last verified backup, the newest backup, and failed backups that are newer than the last
 * verified one, because they may be the only copy of later writes. Keeps backups that are pinned by a
 * key-count drop until they are released. Among pinned backups with few keys, where drops are normal, keeps
 * only the newest.
 *
 * Others may write to the store, and a clock may have been wrong. A backup with a future timestamp therefore
 * never displaces another, and a backup that is missing from the cluster's history never displaces one that
 * is in it.
 * @param backups the backups, in any order
 */
export function evaluateRetention(
  backups: readonly BackupManifest[],
  keep: BackupRetention,
  { now, isInHistory }: Pick<BackupOwnerIdentity, "now" | "isInHistory">,
): BackupKeepReasons[] {
  const newestFirst = backups.toSorted((a, b) => b.time.localeCompare(a.time) || b.id.localeCompare(a.id));
  const past = newestFirst.filter(({ time }) => !isFutureTimestamp(Date.parse(time), now));
  const all = collectKeepReasons(past, keep);
  const own = collectKeepReasons(
    past.filter((backup) => isInHistory(getBackupOwnershipFields(backup))),
    keep,
  );
  return newestFirst.map((backup) => {
    const kept = all.get(backup.id);
    if (kept === undefined) return { backup, keepReasons: ["timestamp in the future"] };
    const ownReasons = own.get(backup.id) ?? [];
    return {
      backup,
      keepReasons:
        kept.length > 0
          ? kept
          : ownReasons.map((reason) => `${reason} (among backups in this cluster's history)`),
    };
  });
}

/** Returns the reasons to keep each backup, by backup ID. */
function collectKeepReasons(
  newestFirst: readonly BackupManifest[],
  keep: BackupRetention,
): Map<string, string[]> {
  const reasons = new Map<string, string[]>(newestFirst.map(({ id }) => [id, []]));
  const add = ({ id }: BackupManifest, reason: string) => reasons.get(id)?.push(reason);
  for (const kind of RETENTION_PERIODS)
    selectOnePerPeriod(kind, newestFirst, keep[kind]).forEach((backup, index) =>
      add(backup, `${kind} ${index + 1}`),
    );
  const last = newestFirst.findIndex(hasPassedVerification);
  if (newestFirst[last] !== undefined) add(newestFirst[last], "newest verified");
  newestFirst.slice(0, last === -1 ? undefined : last).forEach((backup, index) => {
    if (index === 0 || hasFailedVerification(backup))
      add(backup, last === -1 ? "no verified backup exists" : "newer than the newest verified backup");
  });
  const pinned = newestFirst.filter(isPinnedByKeyDrop);
  const [newestSmall] = pinned.filter((backup) => !hasManyKeys(backup));
  for (const backup of pinned)
    if (hasManyKeys(backup) || backup === newestSmall)
      add(backup, `pinned (key count later dropped to ${backup.fall?.keys ?? 0})`);
  return reasons;
}

function hasManyKeys({ expected }: BackupManifest): boolean {
  return sumKeyCounts(expected.keys) >= KEY_DROP_MIN_KEYS;
}

/** Returns one backup for each of the newest `count` periods, newest first. */
function selectOnePerPeriod(
  kind: RetentionPeriod,
  newestFirst: readonly BackupManifest[],
  count: number,
): BackupManifest[] {
  const chosen = new Map<string, BackupManifest>();
  for (const backup of newestFirst.filter((backup) => !hasFailedVerification(backup))) {
    const period = getPeriodKey(kind, new Date(backup.time));
    const before = chosen.get(period);
    if (before === undefined || (hasPassedVerification(backup) && !hasPassedVerification(before)))
      chosen.set(period, backup);
  }
  return [...chosen.values()].slice(0, count);
}

/** Returns a key that identifies the hour, day, week or month that contains `time`. */
function getPeriodKey(kind: RetentionPeriod, time: Date): string {
  if (kind === "monthly") return `${time.getFullYear()} ${time.getMonth()}`;
  if (kind === "daily") return time.toDateString();
  if (kind === "hourly") return `${time.toDateString()} ${time.getHours()}`;
  const monday = new Date(time.getFullYear(), time.getMonth(), time.getDate() - ((time.getDay() + 6) % 7));
  return monday.toDateString();
}
