import { createRefusalError, describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { appendHistory, type Context } from "../../../engine/context.ts";
import type { Operation } from "../../../engine/operation.ts";
import { REPLACED_VALUES_ID_PATTERN } from "../../../cluster/recovery/safety-copy-id.ts";
import {
  deleteReplacedValues,
  requireReplacedValues,
  type ReplacedValues,
} from "../../../state/replaced-values-store.ts";
import { deleteSafetyCopy } from "../../../data/copies/stored-copies.ts";
import {
  toBackupListJson,
  hasPassedVerification,
  serializeManifest,
  type BackupManifest,
  type BackupSummaryJson,
} from "../../../data/catalog/backup-manifest.ts";
import { findSafetyCopies, isSafetyCopyId, type CatalogedCopy } from "../../../data/copies/copy-catalog.ts";
import { toSafetyCopyJson, type SafetyCopyJson } from "../../../data/copies/copy-state.ts";
import {
  isStoreOutage,
  type BackupFileDeleteOutcome,
  type BackupStore,
} from "../../../data/store/backup-store.ts";
import {
  readBackupCatalog,
  selectBackupsToModify,
  type BackupCatalog,
  type BackupRepository,
} from "../../../data/catalog/backup-catalog.ts";
import { noteBackupDeletion } from "./backup-inventory.ts";
import { formatOriginName } from "../../../data/catalog/backup-ownership.ts";
import { isSourceActive } from "../../../data/catalog/import-policy.ts";
import { readImportEvidence } from "../../../data/catalog/store-heartbeat.ts";
import { clearKeyCountBaseline } from "../../incidents/key-baseline.ts";
import { assertVerifiedBackupRemains } from "./retention-policy.ts";

interface DeleteBackupsRequest extends BackupRepository {
  ids: readonly string[];
  /** Allows deleting the last verified backup. */
  force: boolean;
}

interface DeletedBackupsJson {
  /** The deleted backups. */
  backups: BackupSummaryJson[];
  /** The backups that were only hidden by a delete marker. */
  hidden: BackupSummaryJson[];
  safetyCopies: SafetyCopyJson[];
  /** The IDs of the deleted values that a key restore or an undo had saved. */
  savedValues: string[];
}

/** Implements `vedette backup delete`: deletes the given backups and safety copies after confirmation. */
export const deleteBackupsOperation: Operation<
  DeleteBackupsRequest,
  { toDelete: BackupManifest[]; copies: CatalogedCopy[]; saved: ReplacedValues[] },
  BackupDeletionResult & { location: string; copies: CatalogedCopy[]; saved: ReplacedValues[] },
  Context,
  DeletedBackupsJson
> = {
  propose: async (ctx, { store, owner, ids, force }) => {
    const copies = await findSafetyCopies(ctx, ids, "deleting safety copies");
    const savedIds = ids.filter((id) => REPLACED_VALUES_ID_PATTERN.test(id));
    const saved = await Promise.all(
      savedIds.map((id) => requireReplacedValues(ctx.runtime.store, id, "deleting saved values")),
    );
    const backupIds = ids.filter((id) => !isSafetyCopyId(id) && !savedIds.includes(id));
    let toDelete: BackupManifest[] = [];
    // Safety copies can be deleted while the store is unreachable.
    if (backupIds.length > 0) {
      const catalog = await readBackupCatalog(store, owner);
      toDelete = selectBackupsToModify({ store, owner }, catalog, backupIds, "deleting backups");
      await assertNoSourceActive({ store, owner }, catalog, toDelete);
      if (!force) assertVerifiedBackupRemains(ctx, catalog.backups, toDelete);
    }
    const items = [
      ...(toDelete.length === 0 ? [] : [`${toDelete.length} backup(s) from ${store.location}`]),
      ...copies.map(({ id }) => `the safety copy ${id}`),
      ...saved.map(({ id }) => `the saved values ${id}`),
    ];
    return {
      plan: { toDelete, copies, saved },
      question: { text: `Delete ${items.join(" and ")}?`, answer: "yes" },
    };
  },
  run: async (ctx, { store, owner, force }, { toDelete, copies, saved }) => {
    if (!force) await recheckVerifiedBackupRemains(ctx, { store, owner }, toDelete);
    const result = await deleteBackups(ctx, store, toDelete);
    await clearKeyCountBaseline(
      ctx,
      [...result.deleted, ...result.hidden].map(({ id }) => id),
    );
    for (const copy of copies) {
      await deleteSafetyCopy(ctx.runtime, copy);
      const cause = `safety copy ${copy.id} deleted`;
      await appendHistory(ctx, { kind: "operation", ok: true, node: copy.node, cause, by: "vedette backup" });
    }
    for (const entry of saved) {
      await deleteReplacedValues(ctx.runtime.store, entry);
      await appendHistory(ctx, {
        kind: "operation",
        ok: true,
        cause: `saved values ${entry.id} deleted`,
        by: "vedette backup",
      });
    }
    return { ...result, location: store.location, copies, saved };
  },
  toJson: ({ deleted, hidden, location, copies, saved }) => ({
    ...toBackupListJson(deleted, location),
    hidden: toBackupListJson(hidden, location).backups,
    safetyCopies: copies.map(toSafetyCopyJson),
    savedValues: saved.map(({ id }) => id),
  }),
};

/** Throws if one of the backups is imported from a cluster that has used the store since. */
async function assertNoSourceActive(
  repository: BackupRepository,
  { others }: BackupCatalog,
  backups: readonly BackupManifest[],
): Promise<void> {
  const evidence = await readImportEvidence(repository, others);
  const used = backups.find((each) => isSourceActive(each, evidence));
  if (used === undefined) return;
  const name = formatOriginName(used);
  throw createRefusalError(
    `deleting backups: ${used.id} is imported from ${name}, which may have written to the store since the import`,
    advise`run the command for that cluster; if it no longer exists, run ${vedette`backup import ${name}`} again`,
  );
}

/**
 * Repeats `assertVerifiedBackupRemains` on the store's current contents. The backup that was to remain may
 * have been deleted or failed verification during the confirmation prompt.
 */
export async function recheckVerifiedBackupRemains(
  ctx: Context,
  { store, owner }: BackupRepository,
  toDelete: readonly BackupManifest[],
): Promise<void> {
  if (toDelete.some(hasPassedVerification))
    assertVerifiedBackupRemains(ctx, (await readBackupCatalog(store, owner)).backups, toDelete);
}

export interface BackupDeletionResult {
  deleted: BackupManifest[];
  /** Backups for which a versioned bucket has only added delete markers. Their data is still stored. */
  hidden: BackupManifest[];
  /** Backups that could not be deleted. They remain complete if the store allows it. */
  failed: { id: string; error: unknown }[];
}

/**
 * Deletes backups one at a time. A backup that cannot be deleted, for example because it is locked, does not
 * stop the others.
 *
 * @throws VedetteError if the store is unreachable
 */
export async function deleteBackups(
  ctx: Context,
  store: BackupStore,
  backups: readonly BackupManifest[],
): Promise<BackupDeletionResult> {
  const result: BackupDeletionResult = { deleted: [], hidden: [], failed: [] };
  for (const backup of backups) {
    const { id } = backup;
    await noteBackupDeletion(ctx, store, id);
    let outcome: BackupFileDeleteOutcome;
    try {
      outcome = await deleteBackup(store, backup);
    } catch (error) {
      if (isStoreOutage(error)) throw error;
      result.failed.push({ id, error });
      continue;
    }
    result[outcome].push(backup);
    const cause = `backup ${id} ${outcome === "hidden" ? "hidden by a delete marker in" : "deleted from"} ${store.location}`;
    await appendHistory(ctx, { kind: "operation", ok: true, cause, by: "vedette backup" });
  }
  return result;
}

/** Deletes the manifest first and then the data, so that no manifest refers to missing data. */
async function deleteBackup(store: BackupStore, backup: BackupManifest): Promise<BackupFileDeleteOutcome> {
  const manifest = `${backup.id}.json`;
  await store.delete(manifest);
  try {
    return await store.delete(backup.file);
  } catch (error) {
    // Restore the manifest, because the remaining data file would otherwise be orphaned.
    await store.replace(manifest, serializeManifest(backup));
    throw error;
  }
}

/**
 * Throws if any backup could not be deleted. The message lists each failure and the total number of backups.
 */
export function assertBackupsDeleted({ deleted, hidden, failed }: BackupDeletionResult): void {
  const [first] = failed;
  if (first === undefined) return;
  const reasons = failed.map(({ id, error }) => `${id}: ${describeError(error)}`).join("; ");
  const next = first.error instanceof VedetteError ? first.error.remedy : null;
  throw new VedetteError(
    `deleting backups: ${failed.length} of ${deleted.length + hidden.length + failed.length} could not be deleted: ${reasons}`,
    { cause: first.error, next },
  );
}
