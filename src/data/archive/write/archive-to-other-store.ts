import type { Context } from "../../../engine/context.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../state/state-records.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import { getAofChainBytes } from "../format/archive-chain.ts";
import {
  assertArchiveEnabled,
  createArchiveRunContext,
  toArchiveRunResult,
  withArchiveLock,
  type AofArchiveRunResult,
} from "./archive-run.ts";
import { updateAofChainManifest } from "../format/chain-store.ts";
import { continueAfterRecord, startChain } from "./start-chain.ts";

const REASON = "the store is not the configured one";

/**
 * Stores one closed chain in a store other than the configured one. It neither advances the archive's position nor releases
 * held files, so the configured store still gets every write.
 */
export async function archiveAofToOtherStore(
  ctx: Context,
  store: BackupStore,
  signal: AbortSignal,
): Promise<AofArchiveRunResult> {
  assertArchiveEnabled(ctx);
  return withArchiveLock(ctx, signal, async () => {
    const job = { ...(await createArchiveRunContext(ctx, store, signal)), isOtherStore: true };
    const record = await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
    const { chain } = await startChain(job, continueAfterRecord(job, record, REASON));
    await updateAofChainManifest(store, { ...chain, ended: REASON });
    return toArchiveRunResult(store, chain, { addedBytes: getAofChainBytes(chain), newChainReason: REASON });
  });
}
