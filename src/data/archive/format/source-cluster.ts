import type { Reporter } from "../../../base/reporter.ts";
import { getBackupOwnershipFields } from "../../catalog/backup-manifest.ts";
import { readBackupCatalog, type BackupRepository } from "../../catalog/backup-catalog.ts";
import {
  describeForeignOrigin,
  groupBackupsByOriginCluster,
  selectOriginGroup,
  type ForeignBackupGroup,
  type OriginLabel,
} from "../../catalog/backup-ownership.ts";
import { tryIncludeHiddenBackups, type BackupStore } from "../../store/backup-store.ts";
import { getAofChainOwnershipFields, readAofChainCatalog } from "./chain-store.ts";
import { toReadOnlyStore } from "../../store/read-only-store.ts";

/** The start of the names of all backups and chains. It leaves out the many versions of the heartbeat files. */
export const ALL_PREFIXES = ["chain-", "dump-"];

/**
 * Returns a read-only view of a store, in which the backups and chains of the named cluster take the place of the owner's.
 *
 * @param name a name that `backup list` shows, or the plain name of exactly one other cluster
 * @throws {UsageError} that lists the choices, if the name selects no cluster or several
 */
export async function selectSourceCluster(
  repository: BackupRepository,
  name: string,
  report: Reporter,
): Promise<BackupRepository> {
  const { store, owner } = repository;
  // A replacement has the name of the lost cluster, so a plain name never means this cluster.
  const readChoices = async (view: BackupStore): Promise<ForeignBackupGroup[]> =>
    (await listOriginClusters({ store: view, owner })).filter(
      (group) => group.name === name || group.origin === null || group.origin.id !== owner.origin?.id,
    );
  const visible = await readChoices(store);
  const choices =
    store.includeHidden === undefined || visible.some((group) => group.name === name)
      ? visible
      : await readChoices(await tryIncludeHiddenBackups(store, ALL_PREFIXES, report));
  const group = selectOriginGroup(choices, name, `reading --from-cluster ${name}`, store.location);
  report(`reading the backups of ${describeForeignOrigin(group)}`);
  return withSourceCluster(repository, group);
}

/** Like `selectSourceCluster`, for a cluster whose origin is known, such as the owner itself. */
export function withSourceCluster(
  { store, owner }: BackupRepository,
  { cluster, origin }: OriginLabel,
): BackupRepository {
  return {
    store: toReadOnlyStore(store),
    owner: { ...owner, cluster, imported: [], source: { cluster, origin } },
  };
}

async function listOriginClusters({ store, owner }: BackupRepository): Promise<ForeignBackupGroup[]> {
  const { backups, others } = await readBackupCatalog(store, owner);
  const chains = await readAofChainCatalog(store, owner);
  return groupBackupsByOriginCluster([
    ...[...backups, ...others].map(getBackupOwnershipFields),
    ...[...chains.own, ...chains.others].map(getAofChainOwnershipFields),
  ]);
}
