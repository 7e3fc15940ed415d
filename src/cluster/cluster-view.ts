import type { Advice } from "../base/remedy.ts";
import { findNodeByAddress, type NodeId, type RedisNode, type Topology } from "../config/topology.ts";
import { listNodesWithAddressTaken, describeForeignListeners } from "./advice/foreign-listeners.ts";
import type { Address, RedisStatus, SentinelStatus, Snapshot, RunningOperationStatus } from "./snapshot.ts";

/** A snapshot together with its topology and the derived facts that many checks need. */
export interface SnapshotWithTopology {
  topology: Topology;
  snapshot: Snapshot;
  /**
   * The status of the master that a majority of Sentinels reports, or null if that is not a managed node or
   * there is no majority.
   */
  master: RedisStatus | null;
  masterUp: boolean;
  /** True if any Sentinel reports a failover in progress. */
  isFailingOver: boolean;
  reachableSentinels: SentinelStatus[];
}

/** Creates the view of a snapshot that checks and preconditions take as input. */
export function createSnapshotWithTopology(topology: Topology, snapshot: Snapshot): SnapshotWithTopology {
  const master = snapshot.nodes.find((node) => node.node === snapshot.master?.node) ?? null;
  const reachableSentinels = snapshot.sentinels.filter((sentinel) => sentinel.up);
  return {
    topology,
    snapshot,
    master,
    masterUp: master !== null && (master.state === "up" || master.state === "loading"),
    isFailingOver: reachableSentinels.some((sentinel) => sentinel.flags.includes("failover_in_progress")),
    reachableSentinels,
  };
}

/**
 * Returns true if the node is an unfenced master that is up.
 *
 * A node that has exited, is waiting or is loading does not count: safe start queries the Sentinels before
 * that node accepts a write.
 */
export function isWritableMaster({ state, role, fenced }: RedisStatus): boolean {
  return state === "up" && role === "master" && !fenced;
}

/**
 * Returns true if the node is a replica with a working link to the cluster's master. `link` alone is not enough:
 * it is also up on a replica of another replica, a replaced master or a server outside the cluster.
 */
export function isConnectedReplica({ state, link, hasWrongMaster }: RedisStatus): boolean {
  return state === "up" && link === "up" && hasWrongMaster !== true;
}

/** Returns true if a Sentinel is failing over from `master`. It may then promote any other node, including the previous master. */
export function isBeingFailedOver({ sentinels }: Snapshot, master: string | null): boolean {
  return sentinels.some(
    ({ up, flags, monitoredNode }) =>
      up && flags.includes("failover_in_progress") && monitoredNode === master,
  );
}

/**
 * Returns true if any node is up with the master role. This includes a master that is cut off from the
 * Sentinels, because clients may still use it.
 */
export function hasMaster({ nodes }: Pick<Snapshot, "nodes">): boolean {
  return nodes.some(({ state, role }) => state === "up" && role === "master");
}

/**
 * Explains why the Sentinels report no managed node as master. Call it only for a snapshot in which that is
 * the case.
 */
export function describeMissingMaster(snapshot: Snapshot): string {
  const { master } = snapshot;
  const displaced = listNodesWithAddressTaken(snapshot);
  if (displaced.length > 0) return describeForeignListeners(displaced);
  if (master === null) return "no master is reported by a majority of the Sentinels";
  return `the Sentinels report ${master.host}:${master.port} as master, which is ${describeUnknownAddress(snapshot, master.host)}`;
}

/** Describes an address that no node has, as it completes the clause "which is ...". */
export function describeUnknownAddress({ changedServices }: Snapshot, host: string): string {
  const changed = changedServices?.find(({ usedAddress }) => usedAddress === host);
  return changed === undefined ? "not a node of this cluster" : `a former address of ${changed.node}`;
}

/**
 * Returns the node ID of the master that the Sentinels report, `HOST:PORT` for an unmanaged server, or null
 * if they report none.
 */
export function getReportedMasterIdOrAddress({ master }: Snapshot): string | null {
  return master === null ? null : (master.node ?? `${master.host}:${master.port}`);
}

/**
 * Returns the status of the master that the Sentinels report, or undefined if it is not a managed node that
 * is up.
 */
export function findReachableMaster({ nodes, master }: Snapshot): RedisStatus | undefined {
  return nodes.find(({ node, state }) => node === master?.node && state === "up");
}

/** Returns the IDs of the data nodes and Sentinels that are not up. */
export function listUnavailableNodes({ nodes, sentinels }: Snapshot): NodeId[] {
  const unavailable = [...nodes.filter(({ state }) => state !== "up"), ...sentinels.filter(({ up }) => !up)];
  return unavailable.map(({ node }) => node);
}

/** Returns the configuration of the data node with this ID, or null if the topology has none. */
export function findRedisNodeConfig(view: SnapshotWithTopology, id: NodeId): RedisNode | null {
  return view.topology.redis.nodes.find((node) => node.id === id) ?? null;
}

/**
 * Returns the ID of the node at an address, such as `redis-slave-1`, or `HOST:PORT` if no managed node has
 * that address.
 */
export function formatNodeOrAddress(topology: Topology, { host, port }: Address): string {
  return findNodeByAddress(topology, host, port)?.id ?? `${host}:${port}`;
}

/**
 * Returns the ID of the data node at an address, or null if the address is incomplete or belongs to no
 * managed data node.
 */
export function findRedisNodeIdAt(
  topology: Topology,
  address: { host: string | null; port: number | null } | null,
): NodeId | null {
  if (address === null || address.host === null || address.port === null) return null;
  const node = findNodeByAddress(topology, address.host, address.port);
  return node?.kind === "redis" ? node.id : null;
}

/**
 * Returns true if two addresses are equal or belong to the same managed node. A node can have several
 * addresses.
 */
export function isSameNode(topology: Topology, one: Address, other: Address): boolean {
  return formatNodeOrAddress(topology, one) === formatNodeOrAddress(topology, other);
}

/** Joins names as an English list: `a`, `a and b`, or `a, b and c`. */
export function formatList(names: readonly string[]): string {
  const last = names.at(-1) ?? "";
  return names.length < 2 ? last : `${names.slice(0, -1).join(", ")} and ${last}`;
}

/**
 * Returns the operation if it is currently changing the cluster. Returns null for one that is only waiting,
 * because the supervisor may make repairs meanwhile.
 */
export function getActiveOperation(operation: RunningOperationStatus | null): RunningOperationStatus | null {
  return operation?.isWaiting === true ? null : operation;
}

/** Why an operation is not allowed now (`reason`), and what the user should do first (`next`). */
export interface OperationRefusal {
  reason: string;
  next: Advice;
}

/**
 * Maps each node to whether it should be running, as opposed to stopped by the user.
 *
 * Returns null if no node should be running, which means that the desired state is unknown: a supervisor in
 * its own container cannot read it, and a fully stopped cluster has no supervisor.
 */
export function getDesiredRunStates({
  nodes,
  sentinels,
}: Pick<Snapshot, "nodes" | "sentinels">): Map<NodeId, boolean> | null {
  const all = [...nodes, ...sentinels];
  return all.some(({ shouldRun }) => shouldRun)
    ? new Map(all.map(({ node, shouldRun }) => [node, shouldRun]))
    : null;
}
