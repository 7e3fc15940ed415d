import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { importBackupsOperation } from "./import-backups.ts";
import { tryIncludeHiddenBackups } from "../../data/store/backup-store.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openBackupContext } from "../../terminal/recovery/open-backups.ts";
import { renderForeignBackupsTable } from "../backup/render-backups.ts";
import { ALL_PREFIXES } from "../../data/archive/format/source-cluster.ts";

/** Implements `vedette backup import`: makes the backups of a lost cluster belong to this cluster. */
export async function runBackupImportCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [name = ""] = args;
  const { ctx, store, owner } = await openBackupContext(io, options);
  const request = { store: await tryIncludeHiddenBackups(store, ALL_PREFIXES, ctx.report), owner, name };
  return runOperationInCli(invocation, ctx, importBackupsOperation, request, {
    plan: ({ group }) => renderForeignBackupsTable([group], ctx.clock.now()),
    result: ({ group }) =>
      `imported the backups of ${group.name} into ${ctx.topology.name}; run ${formatAdvice(vedette`backup list`)} to see them`,
  });
}
