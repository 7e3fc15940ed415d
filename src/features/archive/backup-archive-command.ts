import { pollUntil } from "../../base/clock.ts";
import { archiveAof } from "./archive-aof.ts";
import { archiveAofToOtherStore } from "./archive-to-other-store.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import { toWindowJson } from "./archive-chain.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { openLowPriorityBackupContext } from "../backup/open-backups.ts";
import { renderAofArchiveResult } from "./render-archive.ts";

/** How long to wait for another run, in ms. After that, the error names its process. */
const MAX_WAIT_MS = 120_000;

/** Implements `vedette backup archive`: adds new AOF data to the point-in-time recovery archive. */
export async function runBackupArchiveCommand({ io, options }: Invocation): Promise<number> {
  const { ctx, store } = await openLowPriorityBackupContext(io, options);
  const signal = createInterruptAbortSignal(io, `archiving ${ctx.topology.name}`);
  // On a busy cluster, the supervisor's runs take a large share of the time.
  const isIdle = async () => !(await ctx.runtime.store.isLocked("archive"));
  if (!(await isIdle())) {
    ctx.report("waiting for the archive run that is in progress");
    await pollUntil(isIdle, { timeoutMs: MAX_WAIT_MS, intervalMs: 100, signal });
    signal.throwIfAborted();
  }
  const archive =
    store.location === getBackupStoreLocation(ctx.topology) ? archiveAof : archiveAofToOtherStore;
  const result = await archive(ctx, store, signal);
  if (options.json)
    printJson(io, { schema: 1, ...result, ...toWindowJson(result), spans: result.spans.map(toWindowJson) });
  else io.out(renderAofArchiveResult(result));
  return 0;
}
