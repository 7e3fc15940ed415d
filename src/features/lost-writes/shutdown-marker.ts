import type { Context } from "../../engine/context.ts";
import type { UnreplicatedTail } from "./unreplicated-tail.ts";

/**
 * The directory in which a master that switches over at shutdown leaves a marker named `REPLICATION_ID.OFFSET`
 * (`record_final_offset` in assets/lib/shutdown-switchover.sh). Relative to the data directory.
 */
const MARKER_DIR = "held/switchover";

/**
 * Returns true if the old master switched over at shutdown, and the new master received its last write.
 *
 * A supervisor that starts during a rollout may preserve the node's files after it has restarted as a replica.
 * The writes that the node replicated since then would look like lost writes.
 */
export async function isLosslessShutdown(
  { runtime }: Context,
  { node, divergence, preservedNames }: UnreplicatedTail,
): Promise<boolean> {
  // The names start with `EPOCH.`. Files from a higher epoch may belong to a later, unrecorded failover.
  if (preservedNames.some((name) => Number.parseInt(name, 10) > divergence.epoch)) return false;
  return (await runtime.data.list(node.id, MARKER_DIR)).some(({ name }) => {
    const [, replId, offset] = /^(\w+)\.(\d+)$/.exec(name) ?? [];
    return replId === divergence.replId && Number(offset) <= divergence.offset;
  });
}
