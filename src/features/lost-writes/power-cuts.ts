import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { getTaskHardLinkDir, type DataFile } from "../../runtimes/node-data.ts";
import { formatLostWritesId, type LostWrites } from "../../state/lost-writes-store.ts";

/** The start of a marker's name. `record_power_cut` in assets/lib/node-data.sh writes the markers. */
const MARKER_PREFIX = "power-cut.";

/** A master whose host lost power before its last writes were on disk. No file shows how many there were. */
export interface MasterPowerCut {
  node: NodeId;
  /** Created among the preserved AOF files when the node started again. */
  marker: DataFile;
}

/** Lists the unreported power cuts of the nodes that are up. Only nodes on plain hosts record them. */
export async function findMasterPowerCuts(ctx: Context, { nodes }: Snapshot): Promise<MasterPowerCut[]> {
  if (ctx.topology.hosts.length === 0) return [];
  const listForNode = async ({ node }: { node: NodeId }) =>
    (await ctx.runtime.data.list(node, getTaskHardLinkDir("lost-writes")))
      .filter(({ name }) => name.startsWith(MARKER_PREFIX))
      .map((marker) => ({ node, marker }));
  return (await Promise.all(nodes.filter(({ state }) => state === "up").map(listForNode))).flat();
}

/**
 * Returns the report that a power cut may have lost writes.
 * @param now Unix time in ms
 */
export function createPowerCutReport(
  { node, marker }: MasterPowerCut,
  { epoch, master }: Pick<Snapshot, "epoch" | "master">,
  now: number,
): LostWrites {
  const restartedAt = Math.round(marker.modifiedAtMs);
  return {
    schema: 1,
    id: `${formatLostWritesId(restartedAt, node)}-power-cut`,
    at: now,
    epoch: epoch ?? 0,
    node,
    to: master?.node ?? node,
    from: restartedAt,
    until: restartedAt,
    commands: null,
    uncertainCount: 0,
    unrecoverable: 0,
    bytes: 0,
    incompleteReason: "a power cut destroys the writes that are neither replicated nor on disk",
    cause: "the master's host lost power or crashed",
    advice: "set `durability: confirmed`, which syncs every write to disk",
  };
}
