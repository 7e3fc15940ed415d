import type { Context } from "../../engine/context.ts";
import type { BackupRepository } from "../../data/catalog/backup-catalog.ts";
import { loadBackupOwnerIdentity } from "../../data/catalog/backup-ownership.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import type { Io } from "../io.ts";
import { openContext, withRunningAddresses, type ManagedClusterContext } from "../open-context.ts";
import type { CliOptions } from "../options.ts";

/** Opens the cluster context and the backup store for a backup command. */
export async function openBackupContext(
  io: Io,
  options: CliOptions,
): Promise<BackupRepository & { ctx: ManagedClusterContext }> {
  const ctx = openContext(io, options);
  const store = await openBackupStore(ctx, options.store ?? null, process.cwd(), (line) => io.log(line));
  return { ctx, store, owner: await loadBackupOwnerIdentity(ctx) };
}

/**
 * Opens the backup context and lowers this process's CPU priority, so that compression and verification do
 * not slow the nodes on the host. Uses the running nodes' addresses and access settings, so that backups continue
 * while a change of them waits for a restart.
 */
export async function openLowPriorityBackupContext(
  io: Io,
  options: CliOptions,
): Promise<BackupRepository & { ctx: Context }> {
  io.lowerPriority();
  const opened = await openBackupContext(io, options);
  return { ...opened, ctx: await toLowPriorityContext(opened.ctx) };
}

/** Returns the context of `openLowPriorityBackupContext`. */
export async function toLowPriorityContext(configured: ManagedClusterContext): Promise<Context> {
  const ctx = await withRunningAddresses(configured);
  // Of the users that the nodes run with, only Vedette's own is known.
  const getAccess = ctx.unapplied === undefined ? ctx.getAccess : () => ctx.access;
  return { ...ctx, getAccess, isLowPriority: true };
}
