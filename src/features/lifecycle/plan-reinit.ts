import prettyBytes from "pretty-bytes";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { DataDiskUsage } from "../../runtimes/interface/node-data.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { Step } from "../../engine/steps.ts";
import { createStopStep } from "../../engine/common-steps.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";

export interface ReinitRequest {
  node: NodeId;
  /** Whether to keep the old data until the resync has finished. If false, it is deleted first. */
  keepOldData: boolean;
  /** Whether to keep the data that earlier operations set aside. Set it unless the user has confirmed its deletion. */
  keepEarlierCopies?: boolean;
}

/**
 * How long a sync may show no progress. The master may have to save before it sends the first byte, and may
 * not report progress meanwhile.
 */
const SYNC_STALL_TIMEOUT_MS = 120_000;

/** Plans the steps that rebuild a replica, in any state, with a full resync from its master. */
export function planReinit(
  { node, keepOldData, keepEarlierCopies = false }: ReinitRequest,
  stamp: number,
  appendOnly: boolean,
): Step[] {
  const deleteOldData: Step = { do: "delete-aside", node, stamp: keepEarlierCopies ? stamp : null };
  return [
    // If this process is killed midway, the supervisor starts the node and it syncs anyway.
    { do: "set-desired-state", nodes: [node], up: true },
    // Kill a node with AOF: the file is already complete. A graceful shutdown would save an RDB that is never
    // loaded, and the node would not exit at all if that save fails.
    createStopStep(node, appendOnly ? "kill" : "graceful"),
    { do: "set-aside", node, stamp },
    ...(keepOldData ? [] : [deleteOldData]),
    { do: "prepare", node, initialMaster: null },
    { do: "start", node, force: false },
    { do: "await-synced", node, stallTimeoutMs: SYNC_STALL_TIMEOUT_MS },
    ...(keepOldData ? [deleteOldData] : []),
  ];
}

/**
 * Returns a message if the disk is too small for the resync, in addition to any old data that is kept.
 * Otherwise returns null.
 */
export function checkReinitDiskSpace(
  snapshot: Snapshot,
  disk: DataDiskUsage,
  keepOldData: boolean,
): string | null {
  // Allow for the received RDB and the AOF created from it. Each is smaller than the master's data in memory.
  // An adopted master has no status, but its replicas have its data.
  const sources = snapshot.nodes.filter(({ node }) => node === (snapshot.master?.node ?? node));
  const needed = 2 * Math.max(0, ...sources.map(({ memoryBytes }) => memoryBytes ?? 0));
  const free = disk.freeBytes + (keepOldData ? 0 : disk.bytes);
  if (free >= needed) return null;
  return `a full resync may need ${prettyBytes(needed)} of disk space, but only ${prettyBytes(free)} is free`;
}

/** Lists the risks to the cluster while a replica is out of service, one message each. */
export function listReplicaDowntimeRisks(topology: Topology, snapshot: Snapshot, id: NodeId): string[] {
  const status = snapshot.nodes.find((each) => each.node === id);
  if (status === undefined || !isConnectedReplica(status)) return [];
  const promotable = snapshot.nodes.filter(
    (each) => each.node !== id && isConnectedReplica(each) && (each.priority ?? 0) > 0,
  );
  const costs =
    promotable.length > 0
      ? []
      : [
          "no other replica is eligible for promotion, so a failover is not possible while the replica is down",
        ];
  const master = snapshot.nodes.find((each) => each.node === snapshot.master?.node);
  const needed = topology.redis.nodes.find((each) => each.id === master?.node)?.minReplicas.toWrite ?? 0;
  const remainingReplicas = (master?.connectedReplicas ?? 0) - 1;
  if (master && remainingReplicas < needed)
    costs.push(
      `${master.node} will not accept writes while the replica is down: ${remainingReplicas} replicas remain, and min-replicas-to-write is ${needed}`,
    );
  return costs;
}
