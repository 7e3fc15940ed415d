import type { Context } from "../operations/context.ts";
import type { Shelf } from "../operations/backup/kept/catalog.ts";
import { ownerOf } from "../operations/backup/kept/owner.ts";
import { openStore } from "../operations/backup/store/open-store.ts";
import type { Io } from "./io.ts";
import { open } from "./open.ts";
import type { Options } from "./options.ts";

/** The context that a command about backups needs: the cluster that they are of, and where they are. */
export async function openBackups(io: Io, options: Options): Promise<Shelf & { ctx: Context }> {
  const ctx = open(io, options);
  const store = await openStore(ctx.topology, options.to ?? null, process.cwd());
  return { ctx, store, owner: await ownerOf(ctx) };
}

/** The same for a command that packs or proves, and so lets the nodes and everybody else on the machine go first from now on. */
export async function openBackupsGivingWay(io: Io, options: Options): ReturnType<typeof openBackups> {
  io.lowerPriority();
  const opened = await openBackups(io, options);
  return { ...opened, ctx: { ...opened.ctx, givesWay: true } };
}
