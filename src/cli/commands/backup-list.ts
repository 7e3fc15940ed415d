import { chainsOf, keptOf as keptOfChain } from "../../operations/backup/archive/chain-store.ts";
import { catalogOf, keptOf } from "../../operations/backup/kept/catalog.ts";
import { leftBy, othersJson } from "../../operations/backup/kept/owner.ts";
import { backupsJson } from "../../operations/backup/manifest.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { archiveJson, printArchive } from "../print/archive.ts";
import { printBackups } from "../print/backups.ts";
import { printOthers } from "../print/other-backups.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const { ctx, store, owner } = await openBackups(io, options);
  const { backups, others, unread, strays } = await catalogOf(store, owner);
  const { own: chains, ...more } = await chainsOf(store, owner);
  const left = leftBy([...others.map(keptOf), ...more.others.map(keptOfChain)]);
  if (options.json)
    json(io, {
      ...backupsJson(backups, store.place),
      archive: archiveJson(chains),
      others: othersJson(left),
      unreadable: [...unread, ...more.unread],
    });
  else {
    const now = ctx.clock.now();
    io.out(
      printBackups(backups, store.place, now, io.colours, [...unread, ...more.unread]) +
        printArchive(chains) +
        printOthers(left, now),
    );
    if (strays.length > 0) io.note(`also there, and part of no backup: ${strays.join(", ")}`);
  }
  return 0;
}
