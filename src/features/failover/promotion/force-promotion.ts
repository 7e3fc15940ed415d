import { pollUntil } from "../../../base/clock.ts";
import { checkNoPromotableForeignReplica } from "../../../cluster/preconditions/preconditions.ts";
import { createSnapshotWithTopology } from "../../../cluster/cluster-view.ts";
import { VedetteError, describeError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { RedisNode, NodeId } from "../../../config/topology.ts";
import { requireNode, queryNode, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { prepareAofForPromotion } from "../../../engine/truncated-aof.ts";
import { PREFERRED_PRIORITY, selectPromotingSentinel } from "./force-promotion-decision.ts";

const PROMOTION_TIMEOUT_MS = 30_000;

/**
 * Makes the Sentinels promote a specific node: gives it the best priority, then sends `SENTINEL FAILOVER`,
 * which needs no votes. Used only when the master is gone and the user chose the node with `--force-master`.
 */
export async function forcePromotion(ctx: Context, id: NodeId): Promise<void> {
  const node = requireNode(ctx.topology, id);
  if (node.kind !== "redis")
    throw new VedetteError(`promoting ${id}: the node is a Sentinel, not a data node`);
  const pollOptions = { timeoutMs: PROMOTION_TIMEOUT_MS, stretches: true, intervalMs: 250, clock: ctx.clock };
  try {
    if (!(await pollUntil(() => tryPromotion(ctx, node), pollOptions)))
      throw new VedetteError(
        `promoting ${id}: the Sentinels did not report it as master within ${pollOptions.timeoutMs / 1000} s`,
        {
          code: "TIMEOUT",
          next: advise`run ${vedette`sentinel-status`} to see which master each Sentinel reports`,
        },
      );
  } catch (error) {
    // Only report a failure to restore the priority, so that the promotion error is the last thing the user
    // reads.
    const restoreError = await restorePriority(ctx, node);
    if (restoreError !== null)
      ctx.report(`${describeError(restoreError)}; ${formatAdvice(restoreError.remedy ?? "")}`);
    throw error;
  }
  const restoreError = await restorePriority(ctx, node);
  if (restoreError !== null) throw restoreError;
}

/**
 * Restores the node's configured `replica-priority`. Otherwise it would be preferred in every later failover,
 * regardless of its data. Returns null on success, or the error.
 */
async function restorePriority(ctx: Context, node: RedisNode): Promise<VedetteError | null> {
  const setPriority = () => queryNode(ctx, node, "CONFIG", "SET", "replica-priority", String(node.priority));
  try {
    await setPriority().catch(setPriority); // retry once, because a promotion closes all client connections
    return null;
  } catch (cause) {
    return new VedetteError(
      `${node.id} may still have replica-priority ${PREFERRED_PRIORITY}, so a failover would prefer it even if it lacks data`,
      { cause, next: advise`run ${vedette`restart ${node.id}`}` },
    );
  }
}

/**
 * Makes one promotion attempt, and returns true once the Sentinels report the node as master. Errors such as
 * `NOGOODSLAVE` and `INPROG` are transient.
 */
async function tryPromotion(ctx: Context, node: RedisNode): Promise<boolean> {
  const snapshot = await observeCluster(ctx);
  if (snapshot.master?.node === node.id) return true;
  if (snapshot.nodes.find((each) => each.node === node.id)?.state !== "up") return false;
  const refusal = checkNoPromotableForeignReplica(createSnapshotWithTopology(ctx.topology, snapshot));
  if (refusal !== null)
    throw new VedetteError(`promoting ${node.id}: ${refusal.reason}`, { next: refusal.next });
  if (snapshot.sentinels.some((each) => each.flags.includes("failover_in_progress"))) return false;
  await prepareAofForPromotion(ctx, node.id);
  await queryNode(ctx, node, "CONFIG", "SET", "replica-priority", String(PREFERRED_PRIORITY));
  const sentinel = selectPromotingSentinel(ctx.topology, snapshot.sentinels, node.id);
  if (sentinel === null) return false;
  try {
    await queryNode(ctx, sentinel, "SENTINEL", "FAILOVER", ctx.topology.name);
    ctx.report(`${sentinel} started a failover to ${node.id}`);
  } catch (error) {
    ctx.report(`${sentinel}: ${describeError(error)}; retrying`);
  }
  return false;
}
