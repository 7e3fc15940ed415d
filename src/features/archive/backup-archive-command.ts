import type { JsonHeader } from "../../base/json-header.ts";
import { StoreFullError } from "../../data/store/store-space.ts";
import { deleteExpiredChains } from "../../data/archive/write/archive-upkeep.ts";
import { runArchiveWorker } from "./archive-worker.ts";
import { archiveAof } from "../../data/archive/write/archive-aof.ts";
import { archiveAofToOtherStore } from "../../data/archive/write/archive-to-other-store.ts";
import { archiveLastWrites } from "../../data/archive/write/archive-last-writes.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import { toWindowJson } from "../../data/archive/format/archive-chain.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import { archiveBeforeScaleDown } from "../lifecycle/archive-before-stop.ts";
import { openLowPriorityBackupContext } from "../../terminal/recovery/open-backups.ts";
import { renderAofArchiveResult } from "./render-archive.ts";
import type { AofArchiveRunResult } from "../../data/archive/write/archive-run.ts";

/** The output of `vedette backup archive --json`. */
export interface ArchiveRunJson extends JsonHeader, Omit<AofArchiveRunResult, "from" | "until" | "spans"> {
  from: string;
  until: string;
  /** The recoverable parts of the chain, which lasts from `from` to `until`. */
  spans: { from: string; until: string }[];
}

/** Implements `vedette backup archive`: adds new AOF data to the point-in-time recovery archive. */
export async function runBackupArchiveCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const signal = createInterruptAbortSignal(io, "archiving");
  if (options.worker === true) return runArchiveWorker(invocation, signal).then(() => 0);
  if (options.beforeScaleDown === true) {
    printJson(io, { schema: 1, ...(await archiveBeforeScaleDown(openContext(io, options), signal)) });
    return 0;
  }
  const { ctx, store } = await openLowPriorityBackupContext(io, options);
  if (options.final === true) return archiveLastWrites(ctx, store, signal).then(() => 0);
  const archive =
    store.location === getBackupStoreLocation(ctx.topology) ? archiveAof : archiveAofToOtherStore;
  const result = await archive(ctx, store, signal).catch(async (error: unknown) => {
    // No chain can start in a full store, so only this makes a shorter retention take effect.
    if (error instanceof StoreFullError) await deleteExpiredChains(ctx, store, signal);
    throw error;
  });
  if (result.newChainReason !== null) await deleteExpiredChains(ctx, store, signal);
  if (options.json)
    printJson(io, {
      schema: 1,
      ...result,
      ...toWindowJson(result),
      spans: result.spans.map(toWindowJson),
    } satisfies ArchiveRunJson);
  else io.out(renderAofArchiveResult(result));
  return 0;
}
