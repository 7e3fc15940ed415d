import type { Operation } from "../../../engine/operation.ts";
import type { BackupManifest } from "../backup-manifest.ts";
import type { BackupRepository } from "./backup-catalog.ts";
import { deleteBackups, recheckVerifiedBackupRemains, type BackupDeletionResult } from "./delete-backups.ts";
import { pluralize } from "../../../base/units.ts";
import { listPrunableBackups, type BackupKeepReasons } from "./retention-policy.ts";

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
