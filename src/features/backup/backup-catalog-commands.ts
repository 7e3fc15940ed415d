import { isAbsolute } from "node:path";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { isInsideDir } from "../../state/state-marker.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { readAofChainCatalog, getAofChainOwnershipFields as keptOfChain } from "./archive/chain-store.ts";
import { importBackupsOperation } from "./catalog/import-backups.ts";
import { readBackupCatalog, findBackup, includeHiddenBackup } from "./catalog/backup-catalog.ts";
import { assertBackupsDeleted, deleteBackupsOperation } from "./catalog/delete-backups.ts";
import { groupBackupsByOriginCluster, toForeignBackupsJson } from "./catalog/backup-ownership.ts";
import { findImportKeepReason } from "./catalog/import-policy.ts";
import { readImportEvidence } from "./catalog/store-heartbeat.ts";
import { listPrunableBackups, evaluateRetention } from "./catalog/retention-policy.ts";
import { getBackupOwnershipFields, toBackupListJson } from "./backup-manifest.ts";
import { toArchiveJson } from "./archive/archive-origins.ts";
import { tryIncludeHiddenBackups } from "./store/backup-store.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { openBackupContext } from "./open-backups.ts";
import { summarizeArchive } from "./archive/archive-summary.ts";
import { renderArchiveSummary, renderRestorableTimeRanges } from "./render-archive.ts";
import {
  renderBackupTable,
  renderHiddenBackupsNotice,
  renderBackupManifest,
  renderRetentionTable,
  renderForeignBackupsSection,
  renderForeignBackupsTable,
} from "./render-backups.ts";
import { findSafetyCopy, isSafetyCopyId, readSafetyCopyCatalog } from "./safety-copies/copy-catalog.ts";
import {
  renderSafetyCopiesSection,
  renderSafetyCopy,
  renderSafetyCopyTable,
} from "./safety-copies/render-copies.ts";
import { toSafetyCopyJson } from "./safety-copies/copy-state.ts";
import { pluralize } from "../../base/units.ts";
import { findLocationKeepReason } from "./catalog/location-policy.ts";
import { isStoreMissing } from "./catalog/missing-store.ts";
import { pruneBackupsOperation, toRetentionJson } from "./catalog/prune-backups.ts";

/** The start of the names of all backups and chains. It leaves out the many versions of the heartbeat files. */
const ALL_PREFIXES = ["chain-", "dump-"];

/**
 * Implements `vedette backup list`: lists this cluster's backups, archive and safety copies, and the backups of other
 * clusters in the same store.
 */
export async function runBackupListCommand({ io, options }: Invocation): Promise<number> {
  const { ctx, owner, ...opened } = await openBackupContext(io, options);
  const store =
    options.skipHidden === true
      ? opened.store
      : await tryIncludeHiddenBackups(opened.store, ALL_PREFIXES, ctx.report);
  if (await isStoreMissing(ctx, opened.store))
    io.log(
      `warning: ${store.location} has none of the files that this cluster has stored there; is its disk mounted?`,
    );
  const { backups, others, unreadable, orphanedFiles, hidden } = await readBackupCatalog(store, owner);
  const visibleBackups = backups.filter(({ id }) => !hidden.has(id));
  const hiddenBackups = backups.filter(({ id }) => hidden.has(id));
  const { own, ...archiveCatalog } = await readAofChainCatalog(store, owner);
  const chains = own.filter(({ id }) => !archiveCatalog.hidden.has(id));
  const hiddenChains = own.filter(({ id }) => archiveCatalog.hidden.has(id));
  const foreignBackups = groupBackupsByOriginCluster([
    ...others.map(getBackupOwnershipFields),
    ...archiveCatalog.others.map(keptOfChain),
  ]);
  // The supervisor and the console poll with --skip-hidden, and listing copies runs commands in each container.
  const safetyCopies = options.skipHidden === true ? null : await readSafetyCopyCatalog(ctx);
  const now = ctx.clock.now();
  const summary = summarizeArchive(chains, ctx.topology.backup.archiveRetentionMs, now);
  if (options.json)
    printJson(io, {
      ...toBackupListJson(visibleBackups, store.location),
      cluster: ctx.topology.name,
      archive: { ...toArchiveJson(owner, chains), ...summary },
      hidden: toBackupListJson(hiddenBackups, store.location).backups,
      hiddenArchive: toArchiveJson(owner, hiddenChains),
      others: toForeignBackupsJson(foreignBackups),
      otherArchives: toArchiveJson(owner, archiveCatalog.others),
      unreadable: [...unreadable, ...archiveCatalog.unreadable],
      safetyCopies: safetyCopies?.copies.map(toSafetyCopyJson) ?? null,
      unreadableNodes: safetyCopies?.unknown ?? null,
    });
  else {
    io.out(
      renderBackupTable(
        backups,
        store.location,
        now,
        io.colors,
        [...unreadable, ...archiveCatalog.unreadable],
        hidden,
      ) +
        renderRestorableTimeRanges(owner, chains) +
        (chains.length === 0 ? "" : renderArchiveSummary(summary)) +
        renderRestorableTimeRanges(owner, hiddenChains, "behind delete markers") +
        renderForeignBackupsSection(foreignBackups, now) +
        renderRestorableTimeRanges(owner, archiveCatalog.others, "in the archives of other clusters") +
        (safetyCopies === null ? "" : renderSafetyCopiesSection(safetyCopies, now, io.colors)),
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

/** Implements `vedette backup show`: prints the manifest of a backup, or describes a safety copy. */
export async function runBackupShowCommand({ io, args: [id = ""], options }: Invocation): Promise<number> {
  const { ctx, store, owner } = await openBackupContext(io, options);
  if (isSafetyCopyId(id)) {
    const copy = await findSafetyCopy(ctx, id, `showing ${id}`);
    if (options.json) printJson(io, { schema: 1, cluster: ctx.topology.name, ...toSafetyCopyJson(copy) });
    else io.out(renderSafetyCopy(copy, ctx.clock.now(), io.colors));
    return 0;
  }
  const manifest = await findBackup(
    await includeHiddenBackup({ store, owner }, id, ctx.report),
    id,
    `showing ${id}`,
  );
  if (options.json) printJson(io, manifest);
  else io.out(renderBackupManifest(manifest, store.location, ctx.clock.now(), io.colors));
  return 0;
}

/**
 * Implements `vedette backup prune`: shows which backups the retention policy would delete. Deletes them only
 * with `--apply`.
 */
export async function runBackupPruneCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const { ctx, store, owner } = await openBackupContext(io, options);
  const { backups, others, unreadable } = await readBackupCatalog(store, owner);
  const evidence = await readImportEvidence({ store, owner }, others);
  // The hosts and pods of a cluster come and go, so their names are no evidence of a copy.
  const ownLocation = RUNTIME_TRAITS[ctx.topology.runtime].spansHosts ? null : owner.origin;
  const isInProject = isAbsolute(store.location) && isInsideDir(store.location, ctx.topology.baseDir);
  const decisions = evaluateRetention(backups, ctx.topology.backup.keep, owner).map(
    ({ backup, keepReasons }) => {
      const hasMovedAlong = isInProject && owner.isInHistory(backup);
      const reason =
        findImportKeepReason(backup, evidence, owner.now) ??
        findLocationKeepReason(backup.origin, ownLocation, hasMovedAlong);
      return { backup, keepReasons: reason === null ? keepReasons : [...keepReasons, reason] };
    },
  );
  if (options.json !== true)
    io.out(renderRetentionTable(decisions, store.location, ctx.clock.now(), io.colors, unreadable));
  else for (const { id, reason } of unreadable) io.log(`${id} is kept, because it is unreadable: ${reason}`);
  const request = { store, owner, decisions };
  if (options.apply === true)
    return runOperationInCli(invocation, ctx, pruneBackupsOperation, request, {
      result: ({ deleted, hidden }) =>
        `deleted ${pluralize(deleted.length, "backup")}${renderHiddenBackupsNotice(hidden)}`,
      afterResult: assertBackupsDeleted,
    });
  if (options.json === true)
    printJson(io, { ...toRetentionJson(decisions, false), cluster: ctx.topology.name });
  if (listPrunableBackups(decisions).length > 0)
    io.log("nothing was deleted; add --apply to delete the prunable backups");
  return 0;
}

/**
 * Implements `vedette backup delete`: deletes the named backups and safety copies. Deleting the last good backup requires
 * `--force`.
 */
export async function runBackupDeleteCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const { ctx, store, owner } = await openBackupContext(io, options);
  const request = { store, owner, ids: args, force: options.force === true };
  return runOperationInCli(invocation, ctx, deleteBackupsOperation, request, {
    plan: ({ toDelete, copies }, colors) =>
      [
        toDelete.length > 0 && renderBackupTable(toDelete, store.location, ctx.clock.now(), colors),
        renderSafetyCopyTable(copies, ctx.clock.now(), colors),
      ]
        .filter(Boolean)
        .join("\n\n"),
    result: ({ deleted, hidden, copies }) =>
      `deleted ${[...deleted, ...copies].map(({ id }) => id).join(", ") || "nothing"}${renderHiddenBackupsNotice(hidden)}`,
    afterResult: assertBackupsDeleted,
  });
}

/** Implements `vedette backup import`: makes the backups of a lost cluster belong to this cluster. */
export async function runBackupImportCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [name = ""] = args;
  const { ctx, store, owner } = await openBackupContext(io, options);
  const request = { store: await tryIncludeHiddenBackups(store, ALL_PREFIXES, ctx.report), owner, name };
  return runOperationInCli(invocation, ctx, importBackupsOperation, request, {
    plan: ({ group }) => renderForeignBackupsTable([group], ctx.clock.now()),
    result: ({ group }) =>
      `imported the backups of ${group.name} into ${ctx.topology.name}; run ${formatAdvice(vedette`backup list`)} to see them`,
  });
}
