import { pollUntil } from "../../../clock.ts";
import { checkNoForeignCandidate } from "../../../cluster/conditions.ts";
import { createClusterView } from "../../../cluster/view.ts";
import { VedetteError, describeError } from "../../../errors.ts";
import type { RedisNode, NodeId } from "../../../topology/model.ts";
import { requireNode, queryNode, type Context } from "../../context.ts";
import { observeCluster } from "../../look.ts";

/** Sentinel prefers the lowest priority above 0. */
const PREFERRED_PRIORITY = "1";
const PROMOTION_TIMEOUT_MS = 30_000;

/**
 * Gets the Sentinels to promote exactly this node: it gets the best priority, then a Sentinel is asked for a
 * failover, which needs no votes. Used only when the named master is gone and a person chose (`--force-master`).
 */
export async function forcePromotion(ctx: Context, id: NodeId): Promise<void> {
  const node = requireNode(ctx.topology, id);
  if (node.kind !== "redis") throw new VedetteError(`promoting ${id}: it is a Sentinel`);
  const pollOptions = { timeoutMs: PROMOTION_TIMEOUT_MS, intervalMs: 250, clock: ctx.clock };
  try {
    if (!(await pollUntil(() => tryPromotion(ctx, node), pollOptions)))
      throw new VedetteError(
        `promoting ${id}: the Sentinels did not name it within ${PROMOTION_TIMEOUT_MS / 1000} s`,
        { next: "type `vedette sentinel-status` to see what each of them says" },
      );
  } catch (error) {
    // Why it was not promoted is what the user has to read last.
    const restoreError = await restorePriority(ctx, node);
    if (restoreError !== null) ctx.report(`${describeError(restoreError)}; ${restoreError.next}`);
    throw error;
  }
  const restoreError = await restorePriority(ctx, node);
  if (restoreError !== null) throw restoreError;
}

/** Else it would stay the first choice of every later failover, whatever it holds then. Null when it is done. */
async function restorePriority(ctx: Context, node: RedisNode): Promise<VedetteError | null> {
  const setPriority = () => queryNode(ctx, node, "CONFIG", "SET", "replica-priority", String(node.priority));
  try {
    await setPriority().catch(setPriority); // a promotion ends every connection
    return null;
  } catch (cause) {
    return new VedetteError(
      `${node.id} may keep replica-priority ${PREFERRED_PRIORITY}, and be promoted first whatever it holds`,
      { cause, next: `type \`vedette restart ${node.id}\`` },
    );
  }
}

/** One attempt; true once the Sentinels name the node. Replies such as NOGOODSLAVE and INPROG pass with time. */
async function tryPromotion(ctx: Context, node: RedisNode): Promise<boolean> {
  const snapshot = await observeCluster(ctx);
  if (snapshot.master?.node === node.id) return true;
  if (snapshot.nodes.find((each) => each.node === node.id)?.state !== "up") return false;
  const refusal = checkNoForeignCandidate(createClusterView(ctx.topology, snapshot));
  if (refusal !== null)
    throw new VedetteError(`promoting ${node.id}: ${refusal.reason}`, { next: refusal.next });
  const inProgress = snapshot.sentinels.some((each) => each.flags.includes("failover_in_progress"));
  const sentinel = snapshot.sentinels.find((each) => each.up);
  if (inProgress || sentinel === undefined) return false;
  await queryNode(ctx, node, "CONFIG", "SET", "replica-priority", PREFERRED_PRIORITY);
  try {
    await queryNode(ctx, sentinel.node, "SENTINEL", "FAILOVER", ctx.topology.name);
    ctx.report(`${sentinel.node} fails over to ${node.id}`);
  } catch (error) {
    ctx.report(`${sentinel.node}: ${describeError(error)}; asking again`);
  }
  return false;
}
