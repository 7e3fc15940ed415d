import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { RestoreRecord } from "../../state/restore-record.ts";
import { announceClaim, claimDataSet, describeOldSiteFence } from "../../data/archive/takeover/take-over.ts";
import type { ArchiveChain } from "../../data/archive/format/archive-chain.ts";
import { isSilentSince } from "../../data/archive/takeover/takeover-decision.ts";
import { readChainsOf } from "../../data/archive/takeover/takeover-store.ts";
import { withOptionalStore } from "../../data/store/optional-store.ts";

/**
 * Records a takeover if a restore has recovered a lost cluster. A rehearsal does not archive, and a copy for another purpose has
 * another name, while its source keeps archiving. The caller must hold the lease.
 */
export async function takeOverFromSource(ctx: Context, record: RestoreRecord): Promise<void> {
  const { name, backup } = ctx.topology;
  const { fromCluster: source, storeLocation: location } = record;
  if (source === undefined || location === null) return;
  const skip = (reason: string): void => ctx.report(describeOldSiteFence(source, reason));
  if (!backup.pointInTime) return skip("a cluster without backup.pointInTime counts as a rehearsal");
  if (source.slice(0, source.lastIndexOf("-")) !== name) {
    const chains = await withOptionalStore(ctx, location, (store) => readChainsOf(store, source)).catch(
      () => [],
    );
    const isActive = ({ until, isFinal, intervalMs = backup.archiveIntervalMs }: ArchiveChain): boolean =>
      isFinal !== true && !isSilentSince(until, intervalMs, ctx.clock.now());
    if (chains.some(isActive)) return skip("it has another name and is still archiving");
  }
  // The name of a point in time is that time, and the restore includes its whole second.
  const continuedFrom = record.source.endsWith("Z") ? Date.parse(record.source) + 1_000 : null;
  const claim = await claimDataSet(ctx, await observeCluster(ctx), { source, location, continuedFrom });
  ctx.report(describeOldSiteFence(source, await announceClaim(ctx, claim)));
}
