import { catalogOf } from "../../operations/backup/kept/catalog.ts";
import { assertDeleted } from "../../operations/backup/kept/delete-backups.ts";
import { goingOf, judgeRetention, pruneVerb, retentionJson } from "../../operations/backup/kept/retention.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openBackups } from "../open-backups.ts";
import { printRetention } from "../print/backups.ts";

/** Nothing is deleted without --apply. */
export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const { ctx, store, owner } = await openBackups(io, options);
  const { backups, unread } = await catalogOf(store, owner);
  const judged = judgeRetention(backups, ctx.topology.backup.keep, owner);
  if (options.json !== true) io.out(printRetention(judged, store.place, ctx.clock.now(), io.colours, unread));
  const request = { store, judged };
  if (options.apply === true)
    return carryOut(invocation, ctx, pruneVerb, request, {
      result: ({ deleted }) => `deleted ${deleted.length} backups`,
      afterwards: assertDeleted,
    });
  if (options.json === true) json(io, retentionJson(judged, false));
  if (goingOf(judged).length > 0) io.note("nothing was deleted; --apply does it");
  return 0;
}
