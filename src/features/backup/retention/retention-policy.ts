import { KEY_DROP_MIN_KEYS } from "../../../cluster/recovery/key-count-drop.ts";
import type { BackupRetention } from "../../../config/settings/backup-settings.ts";
import {
  getBackupOwnershipFields,
  hasFailedVerification,
  hasPassedVerification,
  sumKeyCounts,
  type BackupManifest,
} from "../../../data/catalog/backup-manifest.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import type { BackupOwnerIdentity } from "../../../data/catalog/backup-ownership.ts";
import { isPinnedByKeyDrop } from "../../../data/catalog/key-drop-decision.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { DAY_MS, formatUtcTime } from "../../../base/units.ts";
import type { Context } from "../../../engine/context.ts";

export interface BackupKeepReasons {
  backup: BackupManifest;
  /** The reasons to keep the backup; empty if it may be pruned. */
  keepReasons: string[];
}

/** Returns the backups that have no reason to be kept. */
export function listPrunableBackups(decisions: readonly BackupKeepReasons[]): BackupManifest[] {
  return decisions.filter(({ keepReasons }) => keepReasons.length === 0).map(({ backup }) => backup);
}

/** How long a manual backup stays in any case, in ms. It is often the last state before a risky change. */
const MANUAL_BACKUP_KEEP_MS = 7 * DAY_MS;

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
 * only the newest. Keeps a manual backup for `MANUAL_BACKUP_KEEP_MS`.
 *
 * Others may write to the store, and a clock may have been wrong. A backup with a future timestamp therefore
 * never displaces another, and a backup that is missing from the cluster's history never displaces one that
 * is in it. A backup from an isolated source, whose data may be old, never displaces an ordinary one.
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
  const ordinary = collectKeepReasons(
    past.filter(({ source }) => !source.isIsolated),
    keep,
  );
  return newestFirst.map((backup) => {
    const kept = all.get(backup.id);
    if (kept === undefined) return { backup, keepReasons: ["timestamp in the future"] };
    const listReasonsAmong = (reasons: Map<string, string[]>, group: string) =>
      (reasons.get(backup.id) ?? []).map((reason) => `${reason} (among backups ${group})`);
    const candidates = [
      kept,
      listReasonsAmong(own, "in this cluster's history"),
      listReasonsAmong(ordinary, "without an isolated source"),
    ];
    const byPolicy = candidates.find((reasons) => reasons.length > 0) ?? [];
    return { backup, keepReasons: [...byPolicy, ...listManualKeepReasons(backup, now)] };
  });
}

/** The share of a disk's room that the backups of the default schedule may take. */
const DEFAULT_BACKUPS_DISK_SHARE = 0.25;

/**
 * Like `evaluateRetention`, for the supervisor's pruning under the default schedule, which the user has not asked for.
 * It keeps every manual backup. It keeps the scheduled ones for their periods only while they fit into
 * `DEFAULT_BACKUPS_DISK_SHARE` of the room that the disk would have without them.
 *
 * @param spareBytes the store's free space beyond the reserve of the nodes, which can be negative; null without a limit
 */
export function evaluateDefaultRetention(
  backups: readonly BackupManifest[],
  keep: BackupRetention,
  owner: Pick<BackupOwnerIdentity, "now" | "isInHistory">,
  spareBytes: number | null,
): BackupKeepReasons[] {
  const scheduledBytes = backups.reduce((sum, { isScheduled, bytes }) => sum + (isScheduled ? bytes : 0), 0);
  let remainingBytes = ((spareBytes ?? Infinity) + scheduledBytes) * DEFAULT_BACKUPS_DISK_SHARE;
  const essential = evaluateRetention(backups, { hourly: 0, daily: 0, weekly: 0, monthly: 0 }, owner);
  return evaluateRetention(backups, keep, owner).map((decision, index) => {
    const { backup, keepReasons } = decision;
    if (!backup.isScheduled) return keepReasons.length > 0 ? decision : { backup, keepReasons: ["manual"] };
    if (keepReasons.length > 0) remainingBytes -= backup.bytes;
    return remainingBytes >= 0 ? decision : (essential[index] ?? decision);
  });
}

function listManualKeepReasons({ isScheduled, time }: BackupManifest, now: number): string[] {
  const until = Date.parse(time) + MANUAL_BACKUP_KEEP_MS;
  return isScheduled || now >= until ? [] : [`manual (until ${formatUtcTime(until)})`];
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

/** Throws if deleting the backups in `toDelete` would remove the last verified backup in `all`. */
export function assertVerifiedBackupRemains(
  { topology }: Context,
  all: readonly BackupManifest[],
  toDelete: readonly BackupManifest[],
): void {
  const remaining = all.filter((backup) => !toDelete.some(({ id }) => id === backup.id));
  if (!toDelete.some(hasPassedVerification) || remaining.some(hasPassedVerification)) return;
  throw new VedetteError(
    `deleting backups: no verified backup of ${topology.name} would remain; nothing was deleted`,
    {
      next: advise`create another backup first with ${vedette`backup`}, or run ${vedette`backup delete ${toDelete.map(({ id }) => id)} --force`}`,
    },
  );
}
