import type { Context } from "../operations/context.ts";
import type { BackupRepository } from "../operations/backup/kept/catalog.ts";
import { loadBackupOwner } from "../operations/backup/kept/owner.ts";
import { openBackupStore } from "../operations/backup/store/open-store.ts";
import type { Io } from "./io.ts";
import { openContext } from "./open.ts";
import type { CliOptions } from "./options.ts";

/** Opens the cluster context and the backup store for a backup command. */
export async function openBackupContext(
  io: Io,
  options: CliOptions,
): Promise<BackupRepository & { ctx: Context }> {
  const ctx = openContext(io, options);
  const store = await openBackupStore(ctx.topology, options.to ?? null, process.cwd());
  return { ctx, store, owner: await loadBackupOwner(ctx) };
}

/**
 * Opens the backup context and lowers this process's CPU priority, so that compression and verification do
 * not slow the nodes on the host.
 */
export async function openLowPriorityBackupContext(
  io: Io,
  options: CliOptions,
): ReturnType<typeof openBackupContext> {
  io.lowerPriority();
  const opened = await openBackupContext(io, options);
  return { ...opened, ctx: { ...opened.ctx, isLowPriority: true } };
}
