import type { Context } from "../operations/context.ts";
import type { BackupRepository } from "../operations/backup/kept/catalog.ts";
import { loadBackupOwner } from "../operations/backup/kept/owner.ts";
import { openBackupStore } from "../operations/backup/store/open-store.ts";
import type { Io } from "./io.ts";
import { openContext } from "./open.ts";
import type { CliOptions } from "./options.ts";

/** The context that a command about backups needs: the cluster that they are of, and where they are. */
export async function openBackupContext(
  io: Io,
  options: CliOptions,
): Promise<BackupRepository & { ctx: Context }> {
  const ctx = openContext(io, options);
  const store = await openBackupStore(ctx.topology, options.to ?? null, process.cwd());
  return { ctx, store, owner: await loadBackupOwner(ctx) };
}

/** The same for a command that packs or proves, and so lets the nodes and everybody else on the machine go first from now on. */
export async function openLowPriorityBackupContext(
  io: Io,
  options: CliOptions,
): ReturnType<typeof openBackupContext> {
  io.lowerPriority();
  const opened = await openBackupContext(io, options);
  return { ...opened, ctx: { ...opened.ctx, givesWay: true } };
}
