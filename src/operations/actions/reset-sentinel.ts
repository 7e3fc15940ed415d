import { checkPreconditions } from "../../cluster/can.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import { withoutOwnOperation } from "../preconditions.ts";
import { withNode, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";

/** Looks once more before each Sentinel: the world may have moved in the half minute since the last one. */
export async function resetSentinel(ctx: Context, id: NodeId): Promise<void> {
  const refusal = checkPreconditions(ctx.topology, withoutOwnOperation(await observeCluster(ctx)), {
    operation: "reset",
  });
  if (refusal !== null) {
    throw new VedetteError(`resetting ${id}: ${refusal.reason}; it was not reset, those before it were`, {
      next: refusal.next,
    });
  }
  await withNode(ctx, id, async (redis) => {
    await redis.call("SENTINEL", "RESET", ctx.topology.name);
    // It writes its file when it finds somebody new. Where it finds nobody, its next start would remember them all.
    await redis.call("SENTINEL", "FLUSHCONFIG");
  });
  ctx.report(`${id} was reset and looks around anew`);
}
