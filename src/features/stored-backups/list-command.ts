import type { JsonHeader } from "../../base/json-header.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { getAofChainOwnershipFields as keptOfChain } from "../../data/archive/format/chain-store.ts";
import { listBackupsWithoutData, readBackupCatalog } from "../../data/catalog/backup-catalog.ts";
import {
  formatOriginName,
  groupBackupsByOriginCluster,
  toForeignBackupsJson,
  type BackupOwnerIdentity,
  type ForeignBackupsJson,
} from "../../data/catalog/backup-ownership.ts";
import {
  getBackupOwnershipFields,
  toBackupListJson,
  type BackupSummaryJson,
} from "../../data/catalog/backup-manifest.ts";
import { toArchiveJson, type ArchiveJson } from "../../data/archive/format/archive-origins.ts";
import { tryIncludeHiddenBackups } from "../../data/store/backup-store.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openSourceBackups } from "../restore/open-source-backups.ts";
import { listReplacedValues } from "../../state/replaced-values-store.ts";
import { renderSavedValuesSection } from "../../terminal/recovery/render-saved-values.ts";
import { toSavedValues, type SavedValues } from "../../data/keys/replaced-values.ts";
import { ALL_PREFIXES } from "../../data/archive/format/source-cluster.ts";
import { summarizeArchive, type ArchiveSummary } from "../../data/archive/format/archive-summary.ts";
import { toArchiveCheckJson, type ArchiveCheckJson } from "../../data/archive/check/check-archive.ts";
import { listArchive } from "./read-archive.ts";
import {
  renderArchiveCheck,
  renderArchiveSummary,
  renderRestorableTimeRanges,
} from "../archive/render-archive.ts";
import { renderBackupTable, renderForeignBackupsSection } from "../backup/render-backups.ts";
import { readSafetyCopyCatalog, type SafetyCopyCatalog } from "../../data/copies/copy-catalog.ts";
import { renderSafetyCopiesSection } from "../safety-copies/render-copies.ts";
import { toSafetyCopyJson, type SafetyCopyJson } from "../../data/copies/copy-state.ts";
import { isStoreMissing } from "../../data/catalog/missing-store.ts";
import type { UnreadableManifest } from "../../data/catalog/read-manifests.ts";

/** The output of `vedette backup verify --json`, and the part of the list that has the same format. */
export interface BackupCatalogJson extends JsonHeader, ArchiveCheckJson {
  /** The newest backup comes first. */
  backups: BackupSummaryJson[];
  /** The backups and chains that cannot be read. */
  unreadable: UnreadableManifest[];
  /** Newest first. Null with `--skip-hidden`. */
  safetyCopies: SafetyCopyJson[] | null;
}

/** The output of `vedette backup list --json`. */
export interface BackupListJson extends BackupCatalogJson {
  archive: ArchiveJson & ArchiveSummary;
  /** In a versioned bucket, the backups behind delete markers. */
  hidden: BackupSummaryJson[];
  /** The same for the AOF archive. */
  hiddenArchive: ArchiveJson;
  /** The backups of other clusters that share this backup store. */
  others: ForeignBackupsJson[];
  /** The AOF archives of other clusters. */
  otherArchives: ArchiveJson;
  /** The values that key restores and undos have replaced, newest first. Null with `--skip-hidden`. */
  savedValues: SavedValues[] | null;
  /** The nodes whose safety copies are unknown. Null with `--skip-hidden`. */
  unreadableNodes: SafetyCopyCatalog["unknown"] | null;
}

/**
 * Implements `vedette backup list`: lists this cluster's backups, archive and safety copies, and the backups of other
 * clusters in the same store. With `--from-cluster`, lists only the backups and archive of that cluster.
 */
export async function runBackupListCommand({ io, options }: Invocation): Promise<number> {
  const { ctx, owner, hasNodes, ...opened } = await openSourceBackups(io, options);
  const store =
    options.skipHidden === true
      ? opened.store
      : await tryIncludeHiddenBackups(opened.store, ALL_PREFIXES, ctx.report);
  if (hasNodes && (await isStoreMissing(ctx, opened.store)))
    io.log(
      `warning: ${store.location} has none of the files that this cluster has stored there; is its disk mounted?`,
    );
  // Concurrent listings share one pass over a directory.
  const [catalog, archive] = await Promise.all([
    readBackupCatalog(store, owner),
    listArchive({ ctx, store: opened.store, owner }, store),
  ]);
  const { others, unreadable, orphanedFiles, hidden } = catalog;
  const backups = [...catalog.backups, ...listBackupsWithoutData(owner, catalog)];
  const visibleBackups = backups.filter(({ id }) => !hidden.has(id));
  const hiddenBackups = backups.filter(({ id }) => hidden.has(id));
  const { own: chains, hidden: hiddenChains, others: otherChains, check } = archive;
  const foreignBackups = groupBackupsByOriginCluster([
    ...(owner.source === undefined ? others : []).map(getBackupOwnershipFields),
    ...otherChains.map(keptOfChain),
  ]);
  // The supervisor and the console poll with --skip-hidden, and listing copies runs commands in each container.
  const safetyCopies = options.skipHidden === true || !hasNodes ? null : await readSafetyCopyCatalog(ctx);
  const savedValues =
    safetyCopies === null ? null : (await listReplacedValues(ctx.runtime.store)).map(toSavedValues);
  const now = ctx.clock.now();
  const summary = summarizeArchive(chains, ctx.topology.backup.archiveRetentionMs, now);
  if (options.json)
    printJson(io, {
      ...toBackupListJson(visibleBackups, store.location),
      cluster: owner.cluster,
      archive: { ...toArchiveJson(owner, chains), ...summary },
      ...toArchiveCheckJson(check),
      hidden: toBackupListJson(hiddenBackups, store.location).backups,
      hiddenArchive: toArchiveJson(owner, hiddenChains),
      others: toForeignBackupsJson(foreignBackups),
      otherArchives: toArchiveJson(owner, otherChains),
      unreadable: [...unreadable, ...archive.unreadable],
      safetyCopies: safetyCopies?.copies.map(toSafetyCopyJson) ?? null,
      savedValues,
      unreadableNodes: safetyCopies?.unknown ?? null,
    } satisfies BackupListJson);
  else {
    const allUnreadable = [...unreadable, ...archive.unreadable];
    // A reader of another cluster's store, or a replacement that is still empty, must not be told to create a backup.
    const isReader = !hasNodes || foreignBackups.length > 0;
    io.out(
      (isReader && backups.length + allUnreadable.length === 0
        ? describeStoreWithoutOwnBackups(store.location, owner, hasNodes, foreignBackups.length)
        : renderBackupTable(backups, store.location, now, io.colors, allUnreadable, hidden)) +
        renderRestorableTimeRanges(owner, chains) +
        (chains.length === 0
          ? ""
          : renderArchiveSummary(
              summary,
              chains.some(({ damage }) => damage !== undefined),
            )) +
        renderRestorableTimeRanges(owner, hiddenChains, "behind delete markers") +
        renderForeignBackupsSection(foreignBackups, now) +
        renderRestorableTimeRanges(owner, otherChains, "in the archives of other clusters") +
        renderArchiveCheck(check) +
        (safetyCopies === null
          ? ""
          : renderSafetyCopiesSection(safetyCopies, now, io.colors, ctx.topology.standby !== null)) +
        renderSavedValuesSection(savedValues ?? []),
    );
    if (hiddenBackups.length > 0)
      io.log(
        `hidden: the backup is behind an S3 delete marker; ${formatAdvice(vedette`restore ID`)} works until the bucket expires that version`,
      );
    if (orphanedFiles.length > 0)
      io.log(`files that do not belong to any backup: ${orphanedFiles.join(", ")}`);
  }
  return 0;
}

/** Returns the line that replaces an empty table of backups. */
function describeStoreWithoutOwnBackups(
  location: string,
  { source }: BackupOwnerIdentity,
  hasNodes: boolean,
  otherClusterCount: number,
): string {
  if (source !== undefined) return `no backups of ${formatOriginName(source)} in ${location}`;
  if (hasNodes) return `no backups of this cluster in ${location}`;
  return otherClusterCount === 0
    ? `no backups in ${location}; check that this is the store that the cluster has used`
    : `the clusters in ${location}:`;
}
