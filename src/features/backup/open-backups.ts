import type { Context } from "../../engine/context.ts";
import type { BackupRepository } from "./catalog/backup-catalog.ts";
import { loadBackupOwnerIdentity } from "./catalog/backup-ownership.ts";
import { openBackupStore } from "./store/open-store.ts";
import type { Io } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import type { CliOptions } from "../../terminal/options.ts";

/** Opens the cluster context and the backup store for a backup command. */
export async function openBackupContext(
  io: Io,
  options: CliOptions,
): Promise<BackupRepository & { ctx: Context }> {
  const ctx = openContext(io, options);
  const store = await openBackupStore(ctx, options.store ?? null, process.cwd(), (line) => io.log(line));
  return { ctx, store, owner: await loadBackupOwnerIdentity(ctx) };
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
