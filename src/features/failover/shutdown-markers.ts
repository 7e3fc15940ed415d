import type { NodeId } from "../../config/topology.ts";
import type { NodeDataFileManager } from "../../runtimes/interface/node-data.ts";

// A node records how it shut down, because no supervisor may have seen it. Each function throws if the node's files cannot be read.

type DataLister = Pick<NodeDataFileManager, "list">;

/** Returns true if `switch_over` in assets/lib/shutdown-switchover.sh has verified that the failover with this config epoch lost nothing. */
export async function hasLosslessMarker(
  data: DataLister,
  node: NodeId,
  epoch: number | null,
): Promise<boolean> {
  return (await data.list(node, "held/switchover")).some(({ name }) => name === String(epoch));
}

/** Returns true if the master of this replication history began a switchover because it was shutting down. */
export async function hasBegunSwitchover(data: DataLister, node: NodeId, replId: string): Promise<boolean> {
  return (await data.list(node, "held/switchover")).some(({ name }) => name === `began.${replId}`);
}

/**
 * Returns the offset at which a node stopped cleanly, or null if it has recorded no such stop in this replication history. See
 * `record_final_position` in assets/lib/safety-copies.sh.
 */
export async function readFinalOffset(
  data: DataLister,
  node: NodeId,
  replId: string,
): Promise<number | null> {
  for (const { name } of await data.list(node, "held/final")) {
    const [, id, offset] = /^(\w+)\.(\d+)$/.exec(name) ?? [];
    if (id === replId) return Number(offset);
  }
  return null;
}
