import { withRecordLease } from "../../../engine/context.ts";
import { UsageError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { IMPORTED_BACKUP_ORIGINS_RECORD } from "../../../state/state-records.ts";
import type { Operation } from "../../../engine/operation.ts";
import { readAofChainCatalog, getAofChainOwnershipFields as keptOfChain } from "../archive/chain-store.ts";
import { readBackupCatalog, type BackupRepository } from "./backup-catalog.ts";
import {
  groupBackupsByOriginCluster,
  toForeignBackupsJson,
  type ForeignBackupGroup,
} from "./backup-ownership.ts";
import { getBackupOwnershipFields } from "../backup-manifest.ts";

interface ImportBackupsRequest extends BackupRepository {
  /** The origin name that `backup list` shows, or the plain cluster name if that is unambiguous. */
  name: string;
}

/**
 * Implements `vedette backup import`: makes this cluster the owner of the backups and archive of a lost
 * cluster that it replaces.
 */
export const importBackupsOperation: Operation<
  ImportBackupsRequest,
  { group: ForeignBackupGroup },
  { group: ForeignBackupGroup }
> = {
  propose: async ({ topology }, { store, owner, name }) => {
    const [{ others }, chains] = [
      await readBackupCatalog(store, owner),
      await readAofChainCatalog(store, owner),
    ];
    const groups = groupBackupsByOriginCluster([
      ...others.map(getBackupOwnershipFields),
      ...chains.others.map(keptOfChain),
    ]);
    const text = `Import these backups into ${topology.name}? They will be listed, restored and pruned like its own backups.`;
    return {
      plan: { group: selectForeignGroup(groups, name, store.location) },
      question: { text, answer: "yes" },
    };
  },
  run: async (ctx, _, { group }) => {
    const { runtime, clock } = ctx;
    const importedOrigin = { cluster: group.cluster, id: group.origin?.id ?? null, at: clock.now() };
    await withRecordLease(ctx, "backup import", "change", () =>
      runtime.store.update(IMPORTED_BACKUP_ORIGINS_RECORD, (before) => [...(before ?? []), importedOrigin]),
    );
    return { group };
  },
  toJson: ({ group }) => ({ imported: toForeignBackupsJson([group]) }),
};

function selectForeignGroup(
  groups: readonly ForeignBackupGroup[],
  name: string,
  location: string,
): ForeignBackupGroup {
  const exact = groups.find((group) => group.name === name);
  const [only, ...more] = exact === undefined ? groups.filter(({ cluster }) => cluster === name) : [exact];
  if (only !== undefined && more.length === 0) return only;
  const names = (only === undefined ? groups : [only, ...more]).map((group) => group.name).join(", ");
  throw new UsageError(
    only === undefined
      ? `importing ${name}: ${location} has no backups from another cluster with that name`
      : `importing ${name}: ${location} has backups from ${more.length + 1} clusters with that name`,
    {
      next:
        names === ""
          ? advise`run ${vedette`backup list`} to see all backups in the store`
          : `specify one of ${names}`,
    },
  );
}
