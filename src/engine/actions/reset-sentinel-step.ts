import { checkPreconditions } from "../../cluster/check-preconditions.ts";
import { VedetteError } from "../../base/errors.ts";
import type { NodeId } from "../../config/topology.ts";
import { withoutOwnOperation } from "../preconditions.ts";
import { withNodeConnection, type Context } from "../context.ts";
import { observeCluster } from "../observe-cluster.ts";

/**
 * Sends `SENTINEL RESET` to one Sentinel. Checks the preconditions again first, because the cluster may have
 * changed in the half minute since the previous reset.
 */
export async function resetSentinel(ctx: Context, id: NodeId): Promise<void> {
  const refusal = checkPreconditions(ctx.topology, withoutOwnOperation(await observeCluster(ctx)), {
    operation: "reset",
  });
  if (refusal !== null) {
    throw new VedetteError(
      `resetting ${id}: ${refusal.reason}; this Sentinel was not reset, but any earlier ones were`,
      {
        next: refusal.next,
      },
    );
  }
  await withNodeConnection(ctx, id, async (redis) => {
    await redis.call("SENTINEL", "RESET", ctx.topology.name);
    // A Sentinel rewrites its configuration file only when it discovers a new instance. Without this, its
    // next start could load the stale entries again.
    await redis.call("SENTINEL", "FLUSHCONFIG");
  });
  ctx.report(`${id} was reset and is rediscovering the replicas and Sentinels`);
}
