import prettyBytes from "pretty-bytes";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { DataDiskUsage } from "../../runtimes/node-data.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { Step } from "../steps.ts";
import { createStopStep } from "./plan-down.ts";

export interface ReinitRequest {
  node: NodeId;
  /** False deletes the old data before the new is there. */
  keepOldData: boolean;
}

/** A master may have to save before it sends the first byte, and not tell how far it is: ms. */
const SYNC_STALL_TIMEOUT_MS = 120_000;

/** The steps from a replica, in whatever state, to one with a fresh copy of its master's data. */
export function planReinit({ node, keepOldData }: ReinitRequest, stamp: number, appendOnly: boolean): Step[] {
  return [
    // Should we be killed half way, the steward starts it, and it syncs all the same.
    { do: "want", nodes: [node], up: true },
    // An append-only file has everything already. Whoever is asked to end saves an RDB beside it that nobody reads, and where
    // that cannot be written does not end at all.
    createStopStep(node, appendOnly ? "kill" : "graceful"),
    { do: "set-aside", node, stamp },
    ...(keepOldData ? [] : [{ do: "delete-aside", node } as const]),
    { do: "start", node, force: false },
    { do: "await-synced", node, patienceMs: SYNC_STALL_TIMEOUT_MS },
    ...(keepOldData ? [{ do: "delete-aside", node } as const] : []),
  ];
}

/** Why the disk will not hold the old data and the new one, or null. */
export function checkReinitDiskSpace(
  snapshot: Snapshot,
  disk: DataDiskUsage,
  keepOldData: boolean,
): string | null {
  // The received RDB and the append-only file that is made of it; either is smaller than the master's data in memory.
  const needed = 2 * (snapshot.nodes.find(({ node }) => node === snapshot.master?.node)?.memoryBytes ?? 0);
  const free = disk.freeBytes + (keepOldData ? 0 : disk.bytes);
  if (free >= needed) return null;
  return `a fresh copy may need ${prettyBytes(needed)} and ${prettyBytes(free)} are free`;
}

/** The costs to the cluster until the node is back, one sentence each. */
export function listReplicaDowntimeRisks(topology: Topology, snapshot: Snapshot, id: NodeId): string[] {
  const status = snapshot.nodes.find((each) => each.node === id);
  if (status?.link !== "up") return [];
  const promotable = snapshot.nodes.filter(
    (each) => each.node !== id && each.role === "replica" && each.link === "up" && (each.priority ?? 0) > 0,
  );
  const costs =
    promotable.length > 0
      ? []
      : ["no other replica could be promoted: if the master dies meanwhile, nobody takes over"];
  const master = snapshot.nodes.find((each) => each.node === snapshot.master?.node);
  const needed = topology.redis.nodes.find((each) => each.id === master?.node)?.minReplicas.toWrite ?? 0;
  const remainingReplicas = (master?.connectedReplicas ?? 0) - 1;
  if (master && remainingReplicas < needed)
    costs.push(
      `${master.node} refuses writes meanwhile: ${remainingReplicas} replicas are left, min-replicas-to-write asks for ${needed}`,
    );
  return costs;
}
