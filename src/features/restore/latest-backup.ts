import { formatAdvice } from "../../base/program-name.ts";
import { formatTotalKeys } from "../../terminal/text-format.ts";
import { vedette } from "../../base/remedy.ts";
import {
  readBackupCatalog,
  selectBackup,
  isFutureBackup,
  type BackupRepository,
} from "../../data/catalog/backup-catalog.ts";
import {
  formatOriginName,
  listExpectedBackups,
  type BackupOwnerIdentity,
} from "../../data/catalog/backup-ownership.ts";
import {
  hasPassedVerification,
  sumKeyCounts,
  type BackupManifest,
} from "../../data/catalog/backup-manifest.ts";
import { findBackupBeforeKeyDrop, isPinnedByKeyDrop } from "../../data/catalog/key-drop-decision.ts";
import { selectUnclaimedFiles } from "../../data/catalog/unfinished-backups.ts";
import { getFileStem } from "../../data/store/backup-store.ts";
import { describeIsolatedSource } from "../backup/render-backups.ts";
import { parseEncodedName } from "../../data/store/encoding/encoded-name.ts";

/** The backup that `latest` resolves to in a restore. */
interface LatestBackupResolution {
  /** The ID of the newest verified backup. */
  id: string;
  /** Messages for the user about other relevant backups. */
  notices: string[];
  /** Why this may not be the backup that the user wants, or an empty string. */
  ambiguity: string;
  /** The IDs of the backups that the user may want in that case, most likely first. */
  candidateIds: string[];
}

/**
 * Resolves `latest` to the newest verified backup, and reports any reason to doubt that choice.
 *
 * After a large drop in key count, the newest backup may contain the result of a mistake. A backup that is
 * missing from the cluster's history may have been planted by an attacker. In these cases the user must name
 * a backup explicitly; `--yes` is not enough.
 */
export async function resolveLatestBackup(repository: BackupRepository): Promise<LatestBackupResolution> {
  const { store, owner } = repository;
  const catalog = await readBackupCatalog(store, owner);
  const { others, unreadable, hidden } = catalog;
  const newest = selectBackup(repository, catalog, "latest", "restoring latest");
  // Pruned and deleted backups remain hidden in a versioned bucket. Do not offer them as alternatives to a
  // visible backup.
  const backups = catalog.backups.filter(({ id }) => hidden.has(newest.id) || !hidden.has(id));
  const newerHidden = catalog.backups.find(
    (each) =>
      hidden.has(each.id) &&
      each.time > newest.time &&
      hasPassedVerification(each) &&
      !isFutureBackup(owner, each),
  );
  const newerUnreadable = unreadable.find(({ id }) => id > newest.id);
  // Without the cluster's own record, only its data file shows that a backup has lost its manifest.
  const orphans = listExpectedBackups(owner, store.location) === null ? catalog.orphanedFiles : [];
  const [newerOrphan] = await selectUnclaimedFiles(
    store,
    orphans.filter((file) => parseEncodedName(file).name.endsWith(".rdb") && getFileStem(file) > newest.id),
  );
  // IDs are in the local time of a host, so a lower ID does not prove that a backup is older.
  const inNewerFormat = unreadable.find(({ isNewerFormat }) => isNewerFormat);
  const futureDated = backups.find((each) => isFutureBackup(owner, each));
  const unverified = backups.find(
    (each) => each.time > newest.time && !hasPassedVerification(each) && !isFutureBackup(owner, each),
  );
  const withMoreKeys = findBackupBeforeKeyDrop(newest, [
    ...backups,
    ...others.filter(hasSameOriginAs(newest)),
  ]);
  const ofPredecessor = findPredecessorBackup(owner, newest, [
    ...backups,
    ...others.filter(({ id, cluster }) => cluster === owner.cluster && !hidden.has(id)),
  ]);
  const pinned = backups.find((each) => each.time < newest.time && isPinnedByKeyDrop(each));
  const lastKnown = findNewestInHistory(owner, newest, backups);
  const withLaterWrites = newest.source.isIsolated
    ? backups.find((each) => hasPassedVerification(each) && hasLaterWrites(each, newest))
    : undefined;
  const notices = [
    newest.source.isIsolated && describeIsolatedSource(newest),
    hidden.has(newest.id) &&
      `no verified backup is visible; using ${newest.id}, which is hidden by an S3 delete marker`,
    inNewerFormat &&
      `${inNewerFormat.id} seems older than ${newest.id}, and was skipped: ${inNewerFormat.reason}`,
    unverified &&
      `${unverified.id} is newer than ${newest.id}, but has not passed verification; run ${formatAdvice(vedette`restore ${unverified.id}`)} to verify it again and restore it`,
    futureDated &&
      `${futureDated.id} has a timestamp in the future (${futureDated.time}) and is not treated as the latest backup`,
    withMoreKeys === null &&
      pinned &&
      `${pinned.id} is also available; it was pinned because the key count dropped sharply at ${pinned.fall?.time ?? ""}`,
  ];
  const ambiguities = [
    newerUnreadable &&
      `${newerUnreadable.id} is newer than ${newest.id}, but is unreadable: ${newerUnreadable.reason}`,
    newerOrphan !== undefined && `${newerOrphan} is newer than ${newest.id}, but has no manifest`,
    withLaterWrites && `${withLaterWrites.id} is older than ${newest.id}, but its source had later writes`,
    ofPredecessor &&
      `the newest verified backup, ${newest.id}, has no keys, but ${ofPredecessor.id}, from the cluster ${formatOriginName(ofPredecessor)}, has ${formatTotalKeys(ofPredecessor.expected.keys)}`,
    newerHidden && `${newerHidden.id} is newer than ${newest.id}, but is hidden by an S3 delete marker`,
    lastKnown &&
      `this cluster's history has no record of ${newest.id}; the newest verified backup that it records is ${lastKnown.id}`,
    withMoreKeys &&
      `the newest verified backup, ${newest.id}, has ${formatTotalKeys(newest.expected.keys)}, but ${withMoreKeys.id}, from before the key count dropped, has ${formatTotalKeys(withMoreKeys.expected.keys)}`,
  ];
  return {
    id: newest.id,
    notices: notices.filter((each) => typeof each === "string"),
    ambiguity: ambiguities.filter((each) => typeof each === "string").join("; "),
    candidateIds: [
      ...new Set(
        [
          withLaterWrites ?? withMoreKeys ?? ofPredecessor ?? newest,
          withMoreKeys ?? ofPredecessor ?? newest,
          lastKnown ?? newest,
          newest,
          newerHidden ?? newest,
        ].map(({ id }) => id),
      ),
    ],
  };
}

/**
 * Returns the newest verified backup that the cluster's history records, if `newest` claims to come from this
 * cluster but is missing from the history. Otherwise returns null.
 */
function findNewestInHistory(
  owner: BackupOwnerIdentity,
  newest: BackupManifest,
  backups: readonly BackupManifest[],
): BackupManifest | null {
  if (newest.origin?.id !== owner.origin?.id || owner.isInHistory(newest)) return null;
  return (
    backups.find(
      (each) => hasPassedVerification(each) && !isFutureBackup(owner, each) && owner.isInHistory(each),
    ) ?? null
  );
}

/** Returns another cluster's backup if `newest` is empty, as the backups of a replacement cluster are until it is restored. */
function findPredecessorBackup(
  owner: BackupOwnerIdentity,
  newest: BackupManifest,
  backups: readonly BackupManifest[],
): BackupManifest | undefined {
  if (sumKeyCounts(newest.expected.keys) > 0) return undefined;
  return backups.find(
    (each) =>
      !hasSameOriginAs(newest)(each) &&
      hasPassedVerification(each) &&
      !isFutureBackup(owner, each) &&
      sumKeyCounts(each.expected.keys) > 0,
  );
}

function hasLaterWrites({ epoch, expected }: BackupManifest, other: BackupManifest): boolean {
  return expected.replId === other.expected.replId
    ? (expected.offset ?? 0) > (other.expected.offset ?? 0)
    : (epoch ?? 0) > (other.epoch ?? Infinity);
}

const hasSameOriginAs = (newest: BackupManifest) => (backup: BackupManifest) =>
  backup.origin?.id === newest.origin?.id;
