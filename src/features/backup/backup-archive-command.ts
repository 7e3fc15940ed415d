import { archiveAof } from "./archive/archive-aof.ts";
import { toWindowJson } from "./archive/archive-chain.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { openLowPriorityBackupContext } from "./open-backups.ts";
import { renderAofArchiveResult } from "./render-archive.ts";

/** Implements `vedette backup archive`: adds new AOF data to the point-in-time recovery archive. */
export async function runBackupArchiveCommand({ io, options }: Invocation): Promise<number> {
  const { ctx, store } = await openLowPriorityBackupContext(io, options);
  const result = await archiveAof(
    ctx,
    store,
    createInterruptAbortSignal(io, `archiving ${ctx.topology.name}`),
  );
  if (options.json)
    printJson(io, { schema: 1, ...result, ...toWindowJson(result), spans: result.spans.map(toWindowJson) });
  else io.out(renderAofArchiveResult(result));
  return 0;
}
