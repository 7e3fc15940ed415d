import { chainsOf, keptOf as keptOfChain } from "../../operations/backup/archive/chain-store.ts";
import { adoptBackupsVerb } from "../../operations/backup/kept/adopt-backups.ts";
import { catalogOf, keptOf, findBackup } from "../../operations/backup/kept/catalog.ts";
import { assertDeleted, deleteVerb } from "../../operations/backup/kept/delete-backups.ts";
import { releaseVerb } from "../../operations/backup/kept/falls.ts";
import { leftBy, othersJson } from "../../operations/backup/kept/owner.ts";
import { goingOf, judgeRetention, pruneVerb, retentionJson } from "../../operations/backup/kept/retention.ts";
import { backupsJson } from "../../operations/backup/manifest.ts";
import { archiveJson } from "../../operations/backup/archive/chain.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { printArchive } from "../print/archive.ts";
import { printBackups, printManifest, printRetention, printOthers, printLeft } from "../print/backup.ts";

export async function list({ io, options }: Invocation): Promise<number> {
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

export async function show({ io, args: [id = ""], options }: Invocation): Promise<number> {
  const { ctx, store, owner } = await openBackups(io, options);
  const manifest = await findBackup({ store, owner }, id, `showing ${id}`);
  if (options.json) json(io, manifest);
  else io.out(printManifest(manifest, store.place, ctx.clock.now(), io.colours));
  return 0;
}

/** Nothing is deleted without --apply. */
export async function prune(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const { ctx, store, owner } = await openBackups(io, options);
  const { backups, unread } = await catalogOf(store, owner);
  const judged = judgeRetention(backups, ctx.topology.backup.keep, owner);
  if (options.json !== true) io.out(printRetention(judged, store.place, ctx.clock.now(), io.colours, unread));
  const request = { store, owner, judged };
  if (options.apply === true)
    return carryOut(invocation, ctx, pruneVerb, request, {
      result: ({ deleted }) => `deleted ${deleted.length} backups`,
      afterwards: assertDeleted,
    });
  if (options.json === true) json(io, retentionJson(judged, false));
  if (goingOf(judged).length > 0) io.note("nothing was deleted; --apply does it");
  return 0;
}

export async function remove(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const { ctx, store, owner } = await openBackups(io, options);
  const request = { store, owner, ids: args, force: options.force === true };
  return carryOut(invocation, ctx, deleteVerb, request, {
    plan: ({ going }, colours) => printBackups(going, store.place, ctx.clock.now(), colours),
    result: ({ deleted }) => `deleted ${deleted.map(({ id }) => id).join(", ") || "nothing"}`,
    afterwards: assertDeleted,
  });
}

export async function release(invocation: Invocation): Promise<number> {
  const { io, args: ids, options } = invocation;
  const { ctx, store, owner } = await openBackups(io, options);
  const request = { store, owner, ids };
  return carryOut(invocation, ctx, releaseVerb, request, {
    result: ({ released }) =>
      `${released.join(", ")}: kept no longer than others; vedette backup prune shows what may go`,
  });
}

export async function adopt(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [name = ""] = args;
  const { ctx, store, owner } = await openBackups(io, options);
  const request = { store, owner, name };
  return carryOut(invocation, ctx, adoptBackupsVerb, request, {
    plan: ({ left }) => printLeft([left], ctx.clock.now()),
    result: ({ left }) => `${ctx.topology.name} has adopted what ${left.name} has left: vedette backup list`,
  });
}
