import { existsSync } from "node:fs";
import { join } from "node:path";
import { createRefusalError, UsageError } from "../../base/errors.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { isRemoteCluster, parseTopology } from "../../config/load-topology.ts";
import type { Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { createProcessTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import type { Io } from "../../terminal/io.ts";
import { createCliContext } from "../../terminal/open-context.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { peekTopology } from "../../terminal/select-topology.ts";
import { selectSourceCluster } from "../../data/archive/format/source-cluster.ts";
import { getBackupOwnershipFields, type BackupManifest } from "../../data/catalog/backup-manifest.ts";
import { findBackup, type BackupRepository } from "../../data/catalog/backup-catalog.ts";
import {
  formatOriginName,
  isBackupOwnedBy,
  loadBackupOwnerIdentity,
  type BackupOwnerIdentity,
} from "../../data/catalog/backup-ownership.ts";
import { openBackupContext } from "../../terminal/recovery/open-backups.ts";
import { isSafetyCopyId } from "../../data/copies/copy-catalog.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import { isRestorePath } from "./restore-source.ts";

/** The backups that a command reads. */
export interface SourceBackups extends BackupRepository {
  ctx: Context;
  /** False for another cluster's backups and on a workstation, where the nodes' safety copies cannot be read. */
  hasNodes: boolean;
}

/**
 * Opens the backups that a command only reads: those of `--from-cluster`, or else the cluster's own. Also works on a
 * workstation, without the cluster.
 *
 * @param openInCluster opens the context where the cluster's state is
 */
export async function openSourceBackups(
  io: Io,
  options: CliOptions,
  openInCluster: (
    io: Io,
    options: CliOptions,
  ) => Promise<Omit<SourceBackups, "hasNodes">> = openBackupContext,
): Promise<SourceBackups> {
  const topology = peekTopology(options);
  // Without a configuration file, the command must not leave the state directory of a default cluster behind.
  const hasNoCluster =
    options.store !== undefined && topology.file === null && !existsSync(topology.stateDir);
  const isDetached = hasNoCluster || isRemoteCluster(topology);
  const { ctx, ...repository } = await (isDetached
    ? openOnWorkstation(io, options, topology)
    : openInCluster(io, options));
  if (options.fromCluster === undefined) return { ctx, ...repository, hasNodes: !isDetached };
  return {
    ctx,
    ...(await selectSourceCluster(repository, options.fromCluster, ctx.report)),
    hasNodes: false,
  };
}

/** Opens the store with a local context, which has a temporary state directory and so owns no backups. */
async function openOnWorkstation(
  io: Io,
  options: CliOptions,
  { name, file, engine, backup, redis }: Topology,
): Promise<Omit<SourceBackups, "hasNodes">> {
  if (options.store === undefined && backup.s3 === null)
    throw new UsageError(`reading the backups of ${name}: they are in a directory inside that cluster`, {
      next: advise`run ${shell`vedette -f ${file ?? "vedette.yaml"} backup download latest --out dump.rdb`}, and then ${vedette`restore dump.rdb`}`,
    });
  const local = parseTopology("", join(createProcessTempDir(), "vedette.yaml"), "vedette.yaml").topology;
  // The nodes' settings determine how a temporary server loads the data.
  const ctx = createCliContext(io, options, { ...local, name, engine, backup, redis }, NO_SECRETS);
  const store = await openBackupStore(ctx, options.store ?? null, process.cwd());
  return { ctx, store, owner: await loadBackupOwnerIdentity(ctx) };
}

/** Throws a `UsageError` if `--from-cluster` is combined with a source that is not in the backup store. */
export function assertInBackupStore(source: string, { fromCluster }: CliOptions): void {
  if (fromCluster === undefined || !(isSafetyCopyId(source) || isRestorePath(source))) return;
  throw new UsageError(`reading ${source}: --from-cluster applies only to backups and the archive`, {
    next: "omit --from-cluster for a file or a safety copy",
  });
}

/** Throws if `--from-cluster` has selected the cluster that runs the command, as in a rehearsal that has reached production. */
export function assertOtherCluster({ source, origin }: BackupOwnerIdentity, action: string): void {
  if (source === undefined || origin === null || source.origin?.id !== origin.id) return;
  throw createRefusalError(
    `${action}: --from-cluster ${formatOriginName(source)} is the cluster whose data would be replaced`,
    "for a rehearsal, use a vedette.yaml with other hosts or another namespace; to restore this cluster's own data, omit --from-cluster",
  );
}

/** Like `findBackup`, but throws if the backup is not from the cluster that `--from-cluster` has selected. */
export async function findSourceBackup(
  repository: BackupRepository,
  id: string,
  action: string,
): Promise<BackupManifest> {
  const { owner } = repository;
  const backup = await findBackup(repository, id, action);
  if (owner.source === undefined || isBackupOwnedBy(owner, getBackupOwnershipFields(backup))) return backup;
  const selected = formatOriginName(owner.source);
  throw new UsageError(`${action}: ${id} is a backup of ${formatOriginName(backup)}, not of ${selected}`, {
    next: advise`omit --from-cluster, or choose a backup from ${vedette`backup list --from-cluster ${selected}`}`,
  });
}
