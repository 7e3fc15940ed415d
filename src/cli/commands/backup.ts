import { backup } from "../../operations/backup/backup.ts";
import { backupAsScheduled, noteMade } from "../../operations/backup/scheduled.ts";
import { UsageError } from "../../errors.ts";
import { isBad, isGood } from "../../operations/backup/manifest.ts";
import { packageFile } from "../../runtimes/state/package-root.ts";
import type { Invocation } from "../command.ts";
import { interruptible } from "../interrupt.ts";
import { json } from "../io.ts";
import { open, openTopology } from "../open.ts";
import { openBackups } from "../open-backups.ts";
import { printBackup, shortPath } from "../print/backup.ts";
import { printSchedules } from "../print/schedules.ts";
import { ProgressLine } from "../progress.ts";
import { isBySteward } from "../steward-child.ts";

async function asScheduled(io: Invocation["io"], options: Invocation["options"]): Promise<number> {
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
export async function run({ io, options }: Invocation): Promise<number> {
  if (options.cron === true) {
    const { topology } = openTopology(options);
    io.out(printSchedules(topology, process.execPath, packageFile("dist/vedette.js")));
    return 0;
  }
  if (options.scheduled === true) return asScheduled(io, options);
  io.lowerPriority();
  const { ctx, store } = await openBackups(io, options);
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
