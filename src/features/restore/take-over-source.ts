import { getSilenceLimitMs } from "../../cluster/standby-status.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { RestoreRecord } from "../../state/restore-record.ts";
import { announceClaim, claimDataSet, describeOldSiteFence } from "../archive/takeover/take-over.ts";
import { readArchiveEndOf } from "../archive/takeover/takeover-store.ts";
import { withOptionalStore } from "../backup/store/optional-store.ts";

/**
 * Records a takeover if a restore has recovered a lost cluster. A rehearsal does not archive, and a copy for another purpose has
 * another name, while its source keeps archiving. The caller must hold the lease.
 */
export async function takeOverFromSource(ctx: Context, record: RestoreRecord): Promise<void> {
  const { name, backup } = ctx.topology;
  const { fromCluster: source, storeLocation: location } = record;
  if (source === undefined || location === null) return;
  if (!backup.pointInTime)
    return ctx.report(
      describeOldSiteFence(source, "a cluster without backup.pointInTime counts as a rehearsal"),
    );
  if (source.slice(0, source.lastIndexOf("-")) !== name) {
    const end = await withOptionalStore(ctx, location, (store) => readArchiveEndOf(store, source)).catch(
      () => null,
    );
    if (ctx.clock.now() - (end ?? 0) <= getSilenceLimitMs({ intervalMs: backup.archiveIntervalMs })) return;
  }
  // The name of a point in time is that time, and the restore includes its whole second.
  const continuedFrom = record.source.endsWith("Z") ? Date.parse(record.source) + 1_000 : null;
  const claim = await claimDataSet(ctx, await observeCluster(ctx), { source, location, continuedFrom });
  ctx.report(describeOldSiteFence(source, await announceClaim(ctx, claim)));
}
