import { UsageError } from "../../errors.ts";
import { backup } from "../../operations/backup/backup.ts";
import { catalogOf, findBackup } from "../../operations/backup/kept/catalog.ts";
import { isBad, isGood, backupsJson, type BackupManifest } from "../../operations/backup/manifest.ts";
import { readIdentities } from "../../operations/backup/packing/packing.ts";
import { backupAsScheduled, noteMade } from "../../operations/backup/scheduled.ts";
import { verifyBackups } from "../../operations/backup/verify-backups.ts";
import { packageFile } from "../../runtimes/state/package-root.ts";
import type { Invocation } from "../command.ts";
import { interruptible, json } from "../io.ts";
import { openBackupsGivingWay } from "../open-backups.ts";
import { open, openTopology } from "../open.ts";
import { printBackup, shortPath, printBackups } from "../print/backup.ts";
import { printSchedules } from "../print/schedules.ts";
import { ProgressLine } from "../progress.ts";
import { isBySteward } from "../steward-child.ts";

async function asScheduled({ io, options }: Invocation): Promise<number> {
  const given = [options.from && "--from", options.to && "--to", options.full && "--full"].filter(Boolean);
  if (given.length > 0)
    throw new UsageError(`having the steward back up: ${given.join(" and ")} does not go with --scheduled`, {
      next: "the steward makes it as the next one by schedule; leave that out",
    });
  const ctx = open(io, options);
  const done = await backupAsScheduled(ctx, interruptible(io, `backing up ${ctx.topology.name}`));
  if (options.json) json(io, { schema: 1, at: done.at, failed: done.failed });
  else io.out("the scheduled backup is made, and old ones are gone: vedette backup list");
  return 0;
}

/** Fails when the backup is not good. */
export async function make(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.cron === true) {
    const { topology } = openTopology(options);
    io.out(printSchedules(topology, process.execPath, packageFile("dist/vedette.js")));
    return 0;
  }
  if (options.scheduled === true) return asScheduled(invocation);
  const { ctx, store } = await openBackupsGivingWay(io, options);
  const line = new ProgressLine(io);
  const report = (text: string) => {
    line.end();
    ctx.report(text);
  };
  const signal = interruptible(io, `backing up ${ctx.topology.name}`);
  const request = { store, from: options.from ?? null, full: options.full === true };
  try {
    const manifest = await backup({ ...ctx, report }, request, signal, (amount) => {
      if (options.json !== true) line.show(amount);
    });
    line.end();
    if (isBySteward() && isGood(manifest)) await noteMade(ctx);
    if (options.json) json(io, manifest);
    else io.out(printBackup(manifest, shortPath(store.place, process.cwd()), io.colours));
    return isBad(manifest) ? 1 : 0;
  } finally {
    line.end();
  }
}

/** Fails when one of them is not good. */
export async function verify({ io, args, options }: Invocation): Promise<number> {
  if (args.length === 0 && options.all !== true)
    throw new UsageError("verifying backups: which?", {
      next: "name some (vedette backup list), latest, or --all",
    });
  const { ctx, store, owner } = await openBackupsGivingWay(io, options);
  const { topology } = ctx;
  const backups: BackupManifest[] = [];
  const found = options.all === true ? await catalogOf(store, owner) : null;
  if (found !== null) backups.push(...found.backups);
  else for (const id of args) backups.push(await findBackup({ store, owner }, id, `verifying ${id}`));
  const identities = readIdentities(topology, options.identity ?? null);
  const request = { store, backups, identities, full: options.full === true };
  const done = await verifyBackups(ctx, request, interruptible(io, "verifying backups"));
  const unread = found?.unread ?? [];
  if (options.json) json(io, { ...backupsJson(done, store.place), unreadable: unread });
  else io.out(printBackups(done, store.place, ctx.clock.now(), io.colours, unread));
  return done.every(isGood) && unread.length === 0 ? 0 : 1;
}
