import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";

/** The node from which a backup is taken, and the reason for choosing it. */
export interface BackupSourceNode {
  node: NodeId;
  role: "master" | "replica";
  lagBytes: number | null;
  reason: string;
}

/**
 * Chooses the connected replica with the least lag as the backup source.
 *
 * Falls back to the master only if there is no such replica, because forking and saving there affects every
 * client. Returns null if neither is available.
 */
export function chooseBackupSourceNode(snapshot: Snapshot): BackupSourceNode | null {
  const getLag = ({ lagBytes }: RedisStatus) => lagBytes ?? Number.MAX_SAFE_INTEGER;
  const connected = snapshot.nodes.filter(
    (node) => node.state === "up" && node.role === "replica" && node.link === "up",
  );
  const [best] = connected.toSorted((a, b) => getLag(a) - getLag(b));
  if (best !== undefined)
    return toBackupSource(best, "replica", `the replica with the least lag (${describeLag(best.lagBytes)})`);
  const master = snapshot.nodes.find((node) => node.node === snapshot.master?.node && node.role === "master");
  if (master?.state !== "up") return null;
  return toBackupSource(master, "master", "the master, because no replica is connected");
}

/**
 * Returns the requested node as the backup source, or null if it cannot currently provide a complete data
 * set.
 */
export function getRequestedBackupSourceNode(snapshot: Snapshot, id: NodeId): BackupSourceNode | null {
  const node = snapshot.nodes.find((each) => each.node === id);
  if (node?.state !== "up" || node.role === null) return null;
  if (node.role === "replica" && node.link !== "up") return null;
  return toBackupSource(node, node.role, "requested with --from");
}

function toBackupSource(node: RedisStatus, role: "master" | "replica", reason: string): BackupSourceNode {
  return { node: node.node, role, lagBytes: role === "master" ? 0 : node.lagBytes, reason };
}

function describeLag(bytes: number | null): string {
  return bytes === null ? "lag unknown" : `${bytes} bytes behind`;
}
