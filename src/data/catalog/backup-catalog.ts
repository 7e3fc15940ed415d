import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import {
  getBackupOwnershipFields,
  hasPassedVerification,
  parseBackupManifest,
  type BackupManifest,
} from "./backup-manifest.ts";
import {
  MAX_MANIFEST_BYTES,
  StoreAccessError,
  tryIncludeHiddenBackups,
  type BackupStore,
} from "../store/backup-store.ts";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import { readManifests, type UnreadableManifest } from "./read-manifests.ts";
import {
  isBackupOwnedBy,
  groupBackupsByOriginCluster,
  listExpectedBackups,
  selectRestoreCandidates,
  formatOriginName,
  describeForeignOrigin,
  type BackupOwnerIdentity,
} from "./backup-ownership.ts";

export interface BackupCatalog {
  /** This cluster's backups, newest first. Backups with a future timestamp come last. */
  backups: BackupManifest[];
  /** Backups that belong to other clusters or have an unknown owner, in the same order. */
  others: BackupManifest[];
  /** Backups whose manifest cannot be read, so their owner is unknown. */
  unreadable: UnreadableManifest[];
  /** Backups of any cluster that have a manifest but no data file. They are marked as failed. */
  withoutData: BackupManifest[];
  /** Names of files that belong to no backup, such as a data file without a manifest. */
  orphanedFiles: string[];
  /**
   * IDs of the backups whose manifest or data is behind a delete marker. Empty unless the store is from
   * `includeHidden`.
   */
  hidden: Set<string>;
}

/** A backup store together with the identity of the cluster that accesses it. */
export interface BackupRepository {
  store: BackupStore;
  owner: BackupOwnerIdentity;
}

/**
 * Reads all backup manifests in a store and groups them by ownership. A backup is listed only if both its
 * manifest and its data file exist.
 */
export async function readBackupCatalog(
  store: BackupStore,
  owner: BackupOwnerIdentity,
): Promise<BackupCatalog> {
  const files = await store.list("dump-");
  const sizes = new Map(files.map(({ name, bytes }) => [name, bytes]));
  const kind = { name: "dump", maxBytes: MAX_MANIFEST_BYTES, parse: parseBackupManifest };
  const { found, unreadable } = await readManifests(store, files, kind);
  const complete = found.flatMap((manifest) => {
    const bytes = sizes.get(manifest.file);
    return bytes === undefined ? [] : [withSizeCheck(manifest, bytes)];
  });
  const used = new Set(found.flatMap(({ id, file }) => [`${id}.json`, file]));
  const isUsed = (name: string) => used.has(name) || unreadable.some(({ id }) => name.startsWith(`${id}.`));
  const hiddenFiles = new Set(files.flatMap(({ name, isHidden }) => (isHidden ? [name] : [])));
  const hidden = new Set(
    complete
      .filter(({ id, file }) => hiddenFiles.has(`${id}.json`) || hiddenFiles.has(file))
      .map(({ id }) => id),
  );
  const strays = files.map(({ name }) => name).filter((name) => !hiddenFiles.has(name) && !isUsed(name));
  const futureDated = new Set(complete.filter((backup) => isFutureBackup(owner, backup)));
  const newestFirst = complete.toSorted(
    (a, b) =>
      Number(futureDated.has(a)) - Number(futureDated.has(b)) ||
      b.time.localeCompare(a.time) ||
      b.id.localeCompare(a.id),
  );
  const own = new Set(
    newestFirst.filter((backup) => isBackupOwnedBy(owner, getBackupOwnershipFields(backup))),
  );
  return {
    backups: [...own],
    others: newestFirst.filter((backup) => !own.has(backup)),
    unreadable,
    // A bucket can expire the two files of a deleted backup at different times.
    withoutData: found
      .filter(({ id, file }) => !sizes.has(file) && !hiddenFiles.has(`${id}.json`))
      .map((manifest) => withProblem(manifest, `the backup file ${manifest.file} is missing`)),
    orphanedFiles: strays,
    hidden,
  };
}

/** Returns true if the backup's timestamp is in the future. Such a backup is never treated as the newest. */
export function isFutureBackup({ now }: Pick<BackupOwnerIdentity, "now">, { time }: BackupManifest): boolean {
  return isFutureTimestamp(Date.parse(time), now);
}

/**
 * Marks a backup as failed if its file size differs from the manifest: the file was truncated or overwritten
 * after verification.
 */
function withSizeCheck(manifest: BackupManifest, bytes: number): BackupManifest {
  if (bytes === manifest.bytes) return manifest;
  return withProblem(
    manifest,
    `the backup file has ${bytes} bytes, but the manifest records ${manifest.bytes}`,
  );
}

function withProblem(manifest: BackupManifest, problem: string): BackupManifest {
  const emptyResult = { at: manifest.time, keys: {}, samples: 0, digest: null, ms: 0 };
  const problems = [...(manifest.verified?.problems ?? []), problem];
  return { ...manifest, verified: { ...emptyResult, ...manifest.verified, ok: false, problems } };
}

/** Returns the backups without a data file that `latest` and `--all` would otherwise apply to, newest first. */
export function listBackupsWithoutData(
  owner: BackupOwnerIdentity,
  { backups, others, withoutData }: BackupCatalog,
): BackupManifest[] {
  const own = withoutData.filter((backup) => isBackupOwnedBy(owner, getBackupOwnershipFields(backup)));
  const foreign = withoutData.filter((backup) => !own.includes(backup));
  return selectRestoreCandidates(owner, [...backups, ...own], [...others, ...foreign])
    .filter((backup) => withoutData.includes(backup))
    .toSorted((a, b) => b.time.localeCompare(a.time));
}

/**
 * Returns a view of the repository that includes the hidden files that the backup `id` (or `latest`) may
 * need.
 */
export async function includeHiddenBackup(
  { store, owner }: BackupRepository,
  id: string,
  report: (warning: string) => void,
): Promise<BackupRepository> {
  return {
    store: await tryIncludeHiddenBackups(store, [id === "latest" ? "dump-" : `${id}.`], report),
    owner,
  };
}

/** Reads the catalog and returns the backup with the given ID, or the `latest` one; see `selectBackup`. */
export async function findBackup(
  repository: BackupRepository,
  id: string,
  action: string,
): Promise<BackupManifest> {
  return selectBackup(repository, await readBackupCatalog(repository.store, repository.owner), id, action);
}

/**
 * Selects a backup of any cluster by its ID, or this cluster's newest verified backup for `latest`. `latest`
 * is a hidden backup only if no verified one is visible.
 *
 * @throws VedetteError if there is no such backup; the message describes the available ones. Also if the backup has a
 *   newer format or no data file, or the store refuses it, or if such a backup or a missing one may be the latest.
 */
export function selectBackup(
  repository: BackupRepository,
  catalog: BackupCatalog,
  id: string,
  action: string,
): BackupManifest {
  const { store, owner } = repository;
  const { backups, others, unreadable, hidden } = catalog;
  const verifiedBackups = selectRestoreCandidates(owner, backups, others).filter(
    (backup) => hasPassedVerification(backup) && !isFutureBackup(owner, backup),
  );
  const found =
    id === "latest"
      ? (verifiedBackups.find((backup) => !hidden.has(backup.id)) ?? verifiedBackups[0])
      : [...backups, ...others].find((backup) => backup.id === id);
  const unreadableMatch =
    id === "latest" ? findLaterUnknownBackup(catalog, found) : unreadable.find((entry) => entry.id === id);
  if (unreadableMatch?.isNewerFormat === true)
    throw createRefusalError(
      `${action}: cannot read ${unreadableMatch.id} in ${store.location}: ${unreadableMatch.reason}`,
      advise`upgrade Vedette to the version that wrote it, or pass the ID of another backup from ${vedette`backup list`}`,
    );
  if (unreadableMatch?.isStoreError === true)
    throw new StoreAccessError(
      `${action}: cannot read ${unreadableMatch.id} in ${store.location}: ${unreadableMatch.reason}`,
      {
        isRefusal: true,
        next: advise`make that file readable, or pass the ID of another backup from ${vedette`backup list`}`,
      },
    );
  const withoutData =
    id === "latest"
      ? listBackupsWithoutData(owner, catalog).find(
          (backup) => backup.time > (found?.time ?? "") && !isFutureBackup(owner, backup),
        )
      : catalog.withoutData.find((backup) => backup.id === id);
  if (withoutData !== undefined)
    throw new VedetteError(`${action}: cannot find its data file ${withoutData.file} in ${store.location}`, {
      next: advise`put the file back if you have a copy, or pass the ID of another backup from ${vedette`backup list`}`,
    });
  if (found !== undefined && id === "latest") assertNoNewerBackupMissing(repository, catalog, found, action);
  if (found !== undefined) return found;
  if (unreadableMatch !== undefined)
    throw new VedetteError(`${action}: ${id} in ${store.location} is unreadable: ${unreadableMatch.reason}`, {
      next: advise`run ${vedette`backup list`} to choose another backup; if only the manifest is damaged, pass the path of the backup's data file to ${vedette`restore`}`,
    });
  const what = id === "latest" ? "no verified backup" : `no backup named ${id}`;
  const { detail, next } = describeAlternatives(owner, catalog);
  throw new VedetteError(`${action}: ${store.location} has ${what} for cluster ${owner.cluster}${detail}`, {
    next,
  });
}

function assertNoNewerBackupMissing(
  { store, owner }: BackupRepository,
  { backups, others, unreadable, withoutData }: BackupCatalog,
  found: BackupManifest,
  action: string,
): void {
  const stored = new Set([...backups, ...others, ...unreadable, ...withoutData].map(({ id }) => id));
  // On hosts, the record can be outdated, and name older backups that another host has pruned.
  const missing = listExpectedBackups(owner, store.location)?.findLast(
    (id) => id > found.id && !stored.has(id),
  );
  if (missing === undefined) return;
  throw createRefusalError(
    `${action}: cannot find the newer backup ${missing} in ${store.location}, although this cluster has not deleted it`,
    `put its files back if you have a copy, or replace latest with ${found.id} to use the older data`,
  );
}

/**
 * Returns the last backup that may be intact although its manifest cannot be read, unless `backup` was created after it.
 * Only the time in its ID is known, so it may belong to another cluster.
 */
export function findLaterUnknownBackup(
  { unreadable }: BackupCatalog,
  backup: BackupManifest | undefined,
): UnreadableManifest | undefined {
  return unreadable.find(
    ({ id, isNewerFormat, isStoreError }) => (isNewerFormat || isStoreError) && id > (backup?.id ?? ""),
  );
}

/**
 * Selects backups by ID for modification or deletion, ignoring duplicate IDs. Throws if one belongs to
 * another cluster.
 */
export function selectBackupsToModify(
  repository: BackupRepository,
  catalog: BackupCatalog,
  ids: readonly string[],
  action: string,
): BackupManifest[] {
  const chosen = [...new Set(ids)].map(
    (id) =>
      catalog.withoutData.find((backup) => backup.id === id) ?? selectBackup(repository, catalog, id, action),
  );
  assertNoForeignBackups(repository.owner, chosen, action);
  return chosen;
}

/**
 * Throws if any of the backups records another cluster as its origin. A backup without an origin may be
 * deleted by its ID.
 */
export function assertNoForeignBackups(
  owner: BackupOwnerIdentity,
  backups: readonly BackupManifest[],
  action: string,
): void {
  const foreign = backups.find(
    (backup) => backup.origin !== null && !isBackupOwnedBy(owner, getBackupOwnershipFields(backup)),
  );
  if (foreign?.origin == null) return;
  const { id, origin } = foreign;
  const name = formatOriginName(foreign);
  throw new VedetteError(
    `${action}: ${id} belongs to another cluster, ${name} (in ${origin.directory} on ${origin.host}); nothing was changed`,
    {
      code: "REFUSED",
      next: advise`run the command for that cluster; if it no longer exists, run ${vedette`backup import ${name}`} first`,
    },
  );
}

/** Describes which backups exist instead of the requested one, and how to use them. */
function describeAlternatives(
  owner: BackupOwnerIdentity,
  { backups, others, unreadable }: BackupCatalog,
): { detail: string; next: Advice } {
  const { cluster } = owner;
  if (backups[0] !== undefined && isFutureBackup(owner, backups[0]))
    return {
      detail: `; ${backups[0].id} has a timestamp in the future (${backups[0].time})`,
      next: advise`check this host's clock, or run ${vedette`restore ${backups[0].id}`} to restore that backup anyway`,
    };
  if (backups[0] !== undefined) {
    const caveat = hasPassedVerification(backups[0])
      ? ""
      : ", which has not passed verification and can only be selected by its ID";
    return {
      detail: "",
      next: advise`run ${vedette`backup list`}; the newest backup is ${backups[0].id}${caveat}`,
    };
  }
  if (owner.source !== undefined)
    return {
      detail: "",
      next: advise`run ${vedette`backup list --from-cluster ${formatOriginName(owner.source)}`} to see what the store has of that cluster`,
    };
  const [last, ...more] = groupBackupsByOriginCluster(
    others.filter((backup) => backup.cluster === cluster).map(getBackupOwnershipFields),
  );
  // The newest backups may be those of a rehearsal, so recommend none.
  if (last !== undefined && more.length > 0)
    return {
      detail: `; the backups there belong to ${more.length + 1} other clusters with the same name`,
      next: advise`run ${vedette`backup list`} to see where each ran, and then ${vedette`restore latest --from-cluster NAME`} for the one that you want`,
    };
  if (last !== undefined)
    return {
      detail: `; the backups there belong to another cluster with the same name, ${describeForeignOrigin(last)}`,
      next: advise`run ${vedette`restore latest --from-cluster ${last.name}`} to restore from that cluster`,
    };
  if (unreadable[0] === undefined) return { detail: "", next: advise`run ${vedette`backup`} to create one` };
  return {
    detail: `; ${unreadable.length} cannot be read, including ${unreadable[0].reason}`,
    next: advise`run ${vedette`backup list`} to see why each backup is unreadable`,
  };
}
