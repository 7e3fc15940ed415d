import { canBeRunning } from "./host-status.ts";
import type { Snapshot } from "../snapshot.ts";

/**
 * Returns when the oldest running data node started (Unix ms, up to two seconds early), or the snapshot's time if none runs. Null if
 * that is unknown.
 */
export function getRunningSince({
  nodes,
  observedAt,
}: Pick<Snapshot, "nodes" | "observedAt">): number | null {
  let since = observedAt;
  for (const node of nodes)
    if (node.uptimeSeconds !== null) since = Math.min(since, observedAt - (node.uptimeSeconds + 1) * 1000);
    else if (node.state !== "waiting" && canBeRunning(node)) return null;
  return since;
}
