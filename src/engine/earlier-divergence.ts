import { text } from "node:stream/consumers";
import { hasDiverged } from "../cluster/failover/divergence.ts";
import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import type { NodeId } from "../config/topology.ts";
import type { ObservingContext } from "./context.ts";

/** The run ID of each replica that this process has seen diverged. A watch-only runtime cannot read the nodes' markers. */
const divergedRuns = new WeakMap<object, Map<NodeId, string>>();

/**
 * Keeps `rejectedCommands` above 0 for a replica whose process has rejected a command. `CONFIG RESETSTAT` resets the counter in INFO,
 * and leaves the wrong data.
 */
export async function addEarlierDivergence(ctx: ObservingContext, snapshot: Snapshot): Promise<Snapshot> {
  const runs = divergedRuns.getOrInsertComputed(ctx.runtime, () => new Map());
  const addToNode = async (status: RedisStatus): Promise<RedisStatus> => {
    const { node, role, runId } = status;
    if (role === "master") runs.delete(node);
    if (role !== "replica" || runId == null) return status;
    if (hasDiverged(status)) {
      runs.set(node, runId);
      return status;
    }
    const wasDiverged = runs.get(node) === runId || (await readMarkedRunId(ctx, status)) === runId;
    return wasDiverged ? { ...status, rejectedCommands: 1 } : status;
  };
  return { ...snapshot, nodes: await Promise.all(snapshot.nodes.map(addToNode)) };
}

/** Reads the marker of assets/lib/divergence.sh, but only from a replica whose priority that script may have withdrawn. */
async function readMarkedRunId(
  { topology, runtime: { data } }: ObservingContext,
  { node, link, priority, isProcessUnknown }: RedisStatus,
): Promise<string | null> {
  const isWithdrawn =
    priority === 0 && topology.redis.nodes.some((each) => each.id === node && each.priority > 0);
  if (data === null || !isWithdrawn || link !== "up" || isProcessUnknown === true) return null;
  try {
    return await text(await data.read(node, "vedette-diverged", 0, 40));
  } catch {
    return null; // If the marker exists after all, the script withdraws the priority again.
  }
}
