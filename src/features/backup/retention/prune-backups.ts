import type { JsonHeader } from "../../../base/json-header.ts";
import { createRefusalError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { formatHostNames } from "../../../cluster/status/host-status.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { getMajority } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import type { Operation } from "../../../engine/operation.ts";
import type { BackupManifest } from "../../../data/catalog/backup-manifest.ts";
import type { BackupRepository } from "../../../data/catalog/backup-catalog.ts";
import { deleteBackups, recheckVerifiedBackupRemains, type BackupDeletionResult } from "./delete-backups.ts";
import { deleteUnfinishedBackups } from "../../../data/catalog/unfinished-backups.ts";
import { pluralize } from "../../../base/units.ts";
import { listPrunableBackups, type BackupKeepReasons } from "./retention-policy.ts";

interface PruneRequest extends BackupRepository {
  decisions: readonly BackupKeepReasons[];
}

/** The output of `vedette backup prune --json`, without `cluster`. */
export interface RetentionJson extends Pick<JsonHeader, "schema"> {
  /** `--apply` was given, and at least one backup could be pruned. */
  applied: boolean;
  /** A backup without reasons can be deleted. */
  backups: { id: string; keepReasons: string[] }[];
}

interface PruneResultJson extends RetentionJson {
  /** With `--apply`: the IDs that were deleted. */
  deleted: string[];
  /** The IDs that were only hidden by a delete marker. */
  hidden: string[];
  /** The IDs that could not be deleted. */
  failed: string[];
}

/** Implements `vedette backup prune --apply`: deletes the backups that the retention policy does not keep. */
export const pruneBackupsOperation: Operation<
  PruneRequest,
  { toDelete: BackupManifest[] },
  BackupDeletionResult & Pick<PruneRequest, "decisions">,
  Context,
  PruneResultJson
> = {
  propose: async (ctx, { store, decisions }) => {
    const toDelete = listPrunableBackups(decisions);
    if (toDelete.length > 0) await assertNotIsolated(ctx);
    const text = `Delete ${pluralize(toDelete.length, "backup")} from ${store.location}?`;
    return { plan: { toDelete }, question: toDelete.length === 0 ? null : { text, answer: "yes" } };
  },
  run: async (ctx, { decisions, ...repository }, { toDelete }) => {
    await recheckVerifiedBackupRemains(ctx, repository, toDelete);
    const result = await deleteBackups(ctx, repository.store, toDelete);
    await deleteUnfinishedBackups(ctx, repository);
    return { ...result, decisions };
  },
  toJson: ({ decisions, deleted, hidden, failed }) => ({
    ...toRetentionJson(decisions, listPrunableBackups(decisions).length > 0),
    deleted: deleted.map(({ id }) => id),
    hidden: hidden.map(({ id }) => id),
    failed: failed.map(({ id }) => id),
  }),
};

/** Refuses on a minority of the hosts. The others may have pinned a backup that looks prunable from here. */
async function assertNotIsolated({ topology, runtime }: Context): Promise<void> {
  if (!RUNTIME_TRAITS[topology.runtime].hasHostAgents) return;
  const unknown = (await runtime.nodes.inspect()).filter(({ state }) => state === "unknown");
  const names = [...new Set(unknown.flatMap(({ hostName }) => hostName ?? []))];
  if (topology.hosts.length - names.length >= getMajority(topology.hosts.length)) return;
  throw createRefusalError(
    `pruning backups: cannot reach ${formatHostNames(names)}, where a backup may have been pinned`,
    advise`bring the hosts back, or delete single backups with ${vedette`backup delete ID`}`,
  );
}

/** Returns the JSON output that lists each backup with the reasons to keep it. */
export function toRetentionJson(decisions: readonly BackupKeepReasons[], applied: boolean): RetentionJson {
  return {
    schema: 1,
    applied,
    backups: decisions.map(({ backup, keepReasons }) => ({ id: backup.id, keepReasons })),
  };
}
