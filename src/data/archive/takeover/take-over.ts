// What a command does when this cluster takes over another one's data, or starts after another one may have taken over.
import { describeError } from "../../../base/errors.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import {
  getReplacement,
  hasSourceData,
  type Takeover,
  type TakeoverClaim,
} from "../../../cluster/recovery/takeover-status.ts";
import { getMinReplicasSettings } from "../../../cluster/failover/fence-settings.ts";
import { getBackupStoreLocation } from "../../../config/topology.ts";
import { queryNode, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../state/state-records.ts";
import { TAKEOVER_CHECK_RECORD, TAKEOVER_CLAIM_RECORD } from "../../../state/takeover-records.ts";
import { withOptionalStore } from "../../store/optional-store.ts";
import { createReplacedRefusal, isInterrupted, readTakeoverCheck } from "./check-takeovers.ts";
import { deleteClaim, publishClaim } from "./takeover-store.ts";

/**
 * Returns the takeover that has replaced this cluster, or null. Changes nothing. It reads the store only if the cluster was stopped
 * or silent, and only warns if the store fails.
 */
export async function findReplacement(ctx: Context): Promise<Takeover | null> {
  const { topology, runtime } = ctx;
  const archive = await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
  const hasArchive = archive !== null || (await runtime.store.read(TAKEOVER_CHECK_RECORD)) !== null;
  if (!hasArchive || (await runtime.stateDirectory.getOrigin()) === null) return null;
  const snapshot = await observeCluster(ctx);
  if (hasSourceData(snapshot.standbyRecord)) return null;
  const known = getReplacement(snapshot);
  if (known !== null || archive === null || !(await isInterrupted(ctx, snapshot))) return known;
  try {
    const location = archive.location ?? getBackupStoreLocation(topology);
    return (await withOptionalStore(ctx, location, (store) => readTakeoverCheck(ctx, store, true)))
      .replacedBy;
  } catch (error) {
    ctx.report(
      `warning: it is unknown whether another cluster has replaced this one: ${describeError(error)}`,
    );
    return null;
  }
}

/** Throws if `findReplacement` finds a takeover. */
export async function assertNotReplaced(ctx: Context, action: string): Promise<void> {
  const takeover = await findReplacement(ctx);
  if (takeover !== null) throw createReplacedRefusal(action, takeover);
}

/** Records that this cluster is now the writable one, and ends the fence of an earlier replacement. The caller must hold the lease. */
export async function claimDataSet(
  ctx: Context,
  snapshot: Snapshot,
  taken: Omit<TakeoverClaim, "at">,
): Promise<TakeoverClaim> {
  const { topology, runtime, clock } = ctx;
  const replacedBy = snapshot.takeoverCheck?.replacedBy ?? null;
  const claim = { ...taken, at: Math.max(clock.now(), replacedBy?.sourceEnd ?? 0) };
  await runtime.store.write(TAKEOVER_CLAIM_RECORD, claim);
  for (const node of replacedBy === null ? [] : topology.redis.nodes) {
    if (snapshot.excludedNodes?.has(node.id) === true) continue;
    await runtime.holds.keepFence(node.id, false).catch(() => {}); // the supervisor repeats it, as for a pod that is missing
    // The supervisor lifts a master's fence, because that needs the Sentinels' confirmation.
    if (
      snapshot.nodes.some((each) => each.node === node.id && each.state === "up" && each.role === "replica")
    )
      await queryNode(ctx, node.id, "CONFIG", "SET", ...getMinReplicasSettings(node));
  }
  return claim;
}

/** Writes the record of a claim to the store. Returns why the source cannot learn of the takeover, or null. Never rejects. */
export function announceClaim(ctx: Context, claim: TakeoverClaim): Promise<string | null> {
  return withOptionalStore(ctx, claim.location, (store) => publishClaim(ctx, store, claim)).then(
    (isPublished) => (isPublished ? null : "it has no archive"),
    (error: unknown) => `the takeover could not be recorded in the store: ${describeError(error)}`,
  );
}

/** Withdraws this cluster's takeover of `source` if it was made after `since` (Unix ms). The caller must hold the lease. */
export async function withdrawClaim(ctx: Context, source: string, since: number): Promise<void> {
  const claim = await ctx.runtime.store.read(TAKEOVER_CLAIM_RECORD);
  if (claim?.source !== source || claim.at < since) return;
  await ctx.runtime.store.write(TAKEOVER_CLAIM_RECORD, null);
  await withOptionalStore(ctx, claim.location, (store) => deleteClaim(ctx, store, source)).catch(
    (error: unknown) => ctx.report(`warning: ${source} still counts as replaced: ${describeError(error)}`),
  );
}

/** Tells the operator what keeps the old site from accepting writes. `problem` is the result of `announceClaim`. */
export function describeOldSiteFence(source: string, problem: string | null): string {
  return problem === null
    ? `If ${source} has stopped archiving, it rejects writes as soon as it reaches the store again. Otherwise it keeps serving, and reports this cluster.`
    : `The old site is not fenced, because ${problem}. If this cluster replaces ${source}, keep the clients away from that one.`;
}
