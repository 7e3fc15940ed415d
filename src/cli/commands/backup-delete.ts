import { assertDeleted, deleteVerb } from "../../operations/backup/kept/delete-backups.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openBackups } from "../open-backups.ts";
import { printBackups } from "../print/backups.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const { ctx, store, owner } = await openBackups(io, options);
  const request = { store, owner, ids: args, force: options.force === true };
  return carryOut(invocation, ctx, deleteVerb, request, {
    plan: ({ going }, colours) => printBackups(going, store.place, ctx.clock.now(), colours),
    result: ({ deleted }) => `deleted ${deleted.map(({ id }) => id).join(", ") || "nothing"}`,
    afterwards: assertDeleted,
  });
}
