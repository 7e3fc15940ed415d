import { chainsOf, keptOf as keptOfChain } from "../../operations/backup/archive/chain-store.ts";
import { adoptBackupsVerb } from "../../operations/backup/kept/adopt-backups.ts";
import { catalogOf, keptOf, findBackup, includeHiddenBackup } from "../../operations/backup/kept/catalog.ts";
import { assertDeleted, deleteVerb } from "../../operations/backup/kept/delete-backups.ts";
import { releaseVerb } from "../../operations/backup/kept/falls.ts";
import { leftBy, othersJson } from "../../operations/backup/kept/owner.ts";
import { goingOf, judgeRetention, pruneVerb, retentionJson } from "../../operations/backup/kept/retention.ts";
import { backupsJson } from "../../operations/backup/manifest.ts";
import { archiveJson } from "../../operations/backup/archive/chain.ts";
import { tryIncludeHidden } from "../../operations/backup/store/store.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { printArchive } from "../print/archive.ts";
import {
  printBackups,
  printHidden,
  printManifest,
  printRetention,
  printOthers,
  printLeft,
} from "../print/backup.ts";

export async function list({ io, options }: Invocation): Promise<number> {
  const { ctx, owner, ...opened } = await openBackups(io, options);
  const store =
    options.skipHidden === true ? opened.store : await tryIncludeHidden(opened.store, "", ctx.report);
  const { backups, others, unread, strays, hidden } = await catalogOf(store, owner);
  const visibleBackups = backups.filter(({ id }) => !hidden.has(id));
  const hiddenBackups = backups.filter(({ id }) => hidden.has(id));
  const { own, ...more } = await chainsOf(store, owner);
  const chains = own.filter(({ id }) => !more.hidden.has(id));
  const hiddenChains = own.filter(({ id }) => more.hidden.has(id));
  const left = leftBy([...others.map(keptOf), ...more.others.map(keptOfChain)]);
  if (options.json)
    json(io, {
      ...backupsJson(visibleBackups, store.place),
      archive: archiveJson(chains),
      hidden: backupsJson(hiddenBackups, store.place).backups,
      hiddenArchive: archiveJson(hiddenChains),
      others: othersJson(left),
      unreadable: [...unread, ...more.unread],
    });
  else {
    const now = ctx.clock.now();
    io.out(
      printBackups(backups, store.place, now, io.colours, [...unread, ...more.unread], hidden) +
        printArchive(chains) +
        printArchive(hiddenChains, "behind delete markers") +
        printOthers(left, now),
    );
    if (hiddenBackups.length > 0)
      io.note(
        "hidden: behind a delete marker; vedette restore ID works until the bucket expires the version",
      );
    if (strays.length > 0) io.note(`also there, and part of no backup: ${strays.join(", ")}`);
  }
  return 0;
}

export async function show({ io, args: [id = ""], options }: Invocation): Promise<number> {
  const { ctx, store, owner } = await openBackups(io, options);
  const manifest = await findBackup(
    await includeHiddenBackup({ store, owner }, id, ctx.report),
    id,
    `showing ${id}`,
  );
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
      result: ({ deleted, hidden }) => `deleted ${deleted.length} backups${printHidden(hidden)}`,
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
    result: ({ deleted, hidden }) =>
      `deleted ${deleted.map(({ id }) => id).join(", ") || "nothing"}${printHidden(hidden)}`,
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
  const request = { store: await tryIncludeHidden(store, "", ctx.report), owner, name };
  return carryOut(invocation, ctx, adoptBackupsVerb, request, {
    plan: ({ left }) => printLeft([left], ctx.clock.now()),
    result: ({ left }) => `${ctx.topology.name} has adopted what ${left.name} has left: vedette backup list`,
  });
}
