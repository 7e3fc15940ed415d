import { UsageError } from "../../errors.ts";
import { catalogOf, findBackup } from "../../operations/backup/kept/catalog.ts";
import { backupsJson, isGood, type BackupManifest } from "../../operations/backup/manifest.ts";
import { readIdentities } from "../../operations/backup/packing/identities.ts";
import { verifyBackups } from "../../operations/backup/verify-backups.ts";
import type { Invocation } from "../command.ts";
import { interruptible } from "../interrupt.ts";
import { json } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { printBackups } from "../print/backups.ts";

/** Fails when one of them is not good. */
export async function run({ io, args, options }: Invocation): Promise<number> {
  if (args.length === 0 && options.all !== true)
    throw new UsageError("verifying backups: which?", {
      next: "name some (vedette backup list), latest, or --all",
    });
  io.lowerPriority();
  const { ctx, store, owner } = await openBackups(io, options);
  const { topology } = ctx;
  const backups: BackupManifest[] = [];
  const found = options.all === true ? await catalogOf(store, owner) : null;
  if (found !== null) backups.push(...found.backups);
  else for (const id of args) backups.push(await findBackup(store, owner, id, `verifying ${id}`));
  const identities = readIdentities(topology, options.identity ?? null);
  const request = { store, backups, identities, full: options.full === true };
  const done = await verifyBackups(ctx, request, interruptible(io, "verifying backups"));
  const unread = found?.unread ?? [];
  if (options.json) json(io, { ...backupsJson(done, store.place), unreadable: unread });
  else io.out(printBackups(done, store.place, ctx.clock.now(), io.colours, unread));
  return done.every(isGood) && unread.length === 0 ? 0 : 1;
}
