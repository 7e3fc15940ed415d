import { until } from "../../../clock.ts";
import { noStrangerFirst } from "../../../cluster/conditions.ts";
import { viewOf } from "../../../cluster/view.ts";
import { VedetteError, explain } from "../../../errors.ts";
import type { RedisNode, NodeId } from "../../../topology/model.ts";
import { requireNode, askNode, type Context } from "../../context.ts";
import { look } from "../../look.ts";

/** Sentinel prefers the lowest priority above 0. */
const FIRST_CHOICE = "1";
const PROMOTION_DEADLINE_MS = 30_000;

/**
 * Gets the Sentinels to promote exactly this node: it gets the best priority, then a Sentinel is asked for a
 * failover, which needs no votes. Used only when the named master is gone and a person chose (`--force-master`).
 */
export async function forcePromotion(ctx: Context, id: NodeId): Promise<void> {
  const node = requireNode(ctx.topology, id);
  if (node.kind !== "redis") throw new VedetteError(`promoting ${id}: it is a Sentinel`);
  const patience = { deadlineMs: PROMOTION_DEADLINE_MS, everyMs: 250, clock: ctx.clock };
  try {
    if (!(await until(() => ask(ctx, node), patience)))
      throw new VedetteError(
        `promoting ${id}: the Sentinels did not name it within ${PROMOTION_DEADLINE_MS / 1000} s`,
        { next: "type `vedette sentinel-status` to see what each of them says" },
      );
  } catch (error) {
    // Why it was not promoted is what the user has to read last.
    const left = await givePriorityBack(ctx, node);
    if (left !== null) ctx.report(`${explain(left)}; ${left.next}`);
    throw error;
  }
  const left = await givePriorityBack(ctx, node);
  if (left !== null) throw left;
}

/** Else it would stay the first choice of every later failover, whatever it holds then. Null when it is done. */
async function givePriorityBack(ctx: Context, node: RedisNode): Promise<VedetteError | null> {
  const set = () => askNode(ctx, node, "CONFIG", "SET", "replica-priority", String(node.priority));
  try {
    await set().catch(set); // a promotion ends every connection
    return null;
  } catch (cause) {
    return new VedetteError(
      `${node.id} may keep replica-priority ${FIRST_CHOICE}, and be promoted first whatever it holds`,
      { cause, next: `type \`vedette restart ${node.id}\`` },
    );
  }
}

/** One attempt; true once the Sentinels name the node. Replies such as NOGOODSLAVE and INPROG pass with time. */
async function ask(ctx: Context, node: RedisNode): Promise<boolean> {
  const snapshot = await look(ctx);
  if (snapshot.master?.node === node.id) return true;
  if (snapshot.nodes.find((each) => each.node === node.id)?.state !== "up") return false;
  const refusal = noStrangerFirst(viewOf(ctx.topology, snapshot));
  if (refusal !== null)
    throw new VedetteError(`promoting ${node.id}: ${refusal.reason}`, { next: refusal.next });
  const inProgress = snapshot.sentinels.some((each) => each.flags.includes("failover_in_progress"));
  const sentinel = snapshot.sentinels.find((each) => each.up);
  if (inProgress || sentinel === undefined) return false;
  await askNode(ctx, node, "CONFIG", "SET", "replica-priority", FIRST_CHOICE);
  try {
    await askNode(ctx, sentinel.node, "SENTINEL", "FAILOVER", ctx.topology.name);
    ctx.report(`${sentinel.node} fails over to ${node.id}`);
  } catch (error) {
    ctx.report(`${sentinel.node}: ${explain(error)}; asking again`);
  }
  return false;
}
