import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";
import { hasDiverged } from "../../cluster/failover/divergence.ts";

/** The node from which a backup is taken, and the reason for choosing it. */
export interface BackupSourceNode {
  node: NodeId;
  role: "master" | "replica";
  lagBytes: number | null;
  reason: string;
  /** True if hosts are unreachable and no master is confirmed, so that other nodes may have later writes. */
  isIsolated: boolean;
}

/**
 * Chooses the connected replica with the least lag as the backup source.
 *
 * Falls back to the master only if there is no such replica, because forking and saving there affects every
 * client. Returns null if neither is available.
 */
export function chooseBackupSourceNode(snapshot: Snapshot): BackupSourceNode | null {
  const usable = listUsableNodes(snapshot);
  const [best] = listConnectedReplicas(usable);
  if (best !== undefined)
    return toBackupSource(snapshot, best, `the replica with the least lag (${describeLag(best.lagBytes)})`);
  const master = usable.find((node) => node.node === snapshot.master?.node && node.role === "master");
  if (master === undefined) return null;
  const reason = snapshot.nodes.some(hasDiverged)
    ? "no connected replica has its data"
    : "no replica is connected";
  return toBackupSource(snapshot, master, `the master, because ${reason}`);
}

/** Lists all nodes that `chooseBackupSourceNode` could choose, in its order of preference. */
export function listBackupSourceNodes(snapshot: Snapshot): NodeId[] {
  const usable = listUsableNodes(snapshot);
  const master = usable.filter(({ node, role }) => node === snapshot.master?.node && role === "master");
  return [...listConnectedReplicas(usable), ...master].map(({ node }) => node);
}

function listConnectedReplicas(nodes: readonly RedisStatus[]): RedisStatus[] {
  const getLag = ({ lagBytes }: RedisStatus) => lagBytes ?? Number.MAX_SAFE_INTEGER;
  return nodes.filter(isConnectedReplica).toSorted((a, b) => getLag(a) - getLag(b));
}

/**
 * Chooses the source of a backup that rescues the data of the surviving hosts: a master that the Sentinels cannot
 * confirm, or else the disconnected replica with the highest offset. Returns null unless the cluster is in that state.
 *
 * @param id the node that the user has requested, if any
 */
export function chooseIsolatedSourceNode(snapshot: Snapshot, id: NodeId | null): BackupSourceNode | null {
  // A replica has priority 0 until its first sync. If it is also empty, it has nothing to rescue.
  const hasData = ({ priority, keys }: RedisStatus) => priority !== 0 || Object.keys(keys ?? {}).length > 0;
  const [best] = listUsableNodes(snapshot)
    .filter((node) => (id ?? node.node) === node.node && hasData(node))
    .toSorted(
      (a, b) =>
        Number(b.role === "master") - Number(a.role === "master") || (b.offset ?? 0) - (a.offset ?? 0),
    );
  if (best === undefined || !isCutOffFromMaster(snapshot)) return null;
  const reason =
    best.role === "master"
      ? "a master that no majority of the Sentinels confirms"
      : `a replica that lost its master${(best.lagSeconds ?? -1) < 0 ? "" : ` ${best.lagSeconds} s ago`}`;
  return toBackupSource(snapshot, best, reason);
}

/** Excludes a replica that has diverged, and a node whose files cannot be read through the agent of its host. */
function listUsableNodes({ nodes }: Snapshot): RedisStatus[] {
  return nodes.filter((node) => node.state === "up" && node.isProcessUnknown !== true && !hasDiverged(node));
}

function isCutOffFromMaster({ unreachableHosts, nodes, master }: Snapshot): boolean {
  const isMasterUp = nodes.some(({ node, state }) => node === master?.node && state === "up");
  return unreachableHosts !== undefined && !isMasterUp;
}

/**
 * Returns the requested node as the backup source, or null if it cannot currently provide a complete data
 * set.
 */
export function getRequestedBackupSourceNode(snapshot: Snapshot, id: NodeId): BackupSourceNode | null {
  const node = snapshot.nodes.find((each) => each.node === id);
  if (node?.state !== "up" || node.role === null || hasDiverged(node)) return null;
  if (node.role === "replica" && node.link !== "up") return null;
  return toBackupSource(snapshot, node, "requested with --from");
}

function toBackupSource(snapshot: Snapshot, node: RedisStatus, reason: string): BackupSourceNode {
  const role = node.role ?? "replica";
  const lagBytes = role === "master" ? 0 : node.lagBytes;
  return { node: node.node, role, lagBytes, reason, isIsolated: isCutOffFromMaster(snapshot) };
}

function describeLag(bytes: number | null): string {
  return bytes === null ? "lag unknown" : `${bytes} bytes behind`;
}
