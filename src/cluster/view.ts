import { findNodeByAddress, type NodeId, type RedisNode, type Topology } from "../topology/model.ts";
import { listDisplacedNodes, describeForeignListeners } from "./foreign.ts";
import type { Address, RedisStatus, SentinelStatus, Snapshot, OperationStatus } from "./snapshot.ts";

/** A snapshot with the few facts that many judgements start from. */
export interface ClusterView {
  topology: Topology;
  snapshot: Snapshot;
  /** The node that a majority of the Sentinels names, as it was seen; null when none of ours is named. */
  master: RedisStatus | null;
  masterUp: boolean;
  /** Some Sentinel says that a failover is under way. */
  isFailingOver: boolean;
  reachableSentinels: SentinelStatus[];
}

export function createClusterView(topology: Topology, snapshot: Snapshot): ClusterView {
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

/** A node that ended, waits or loads goes through safe start, which asks the Sentinels before it takes a write. */
export function isWritableMaster({ state, role, fenced }: RedisStatus): boolean {
  return state === "up" && role === "master" && !fenced;
}

/** Whether a node acts as master. One that is cut off from the Sentinels does, too: clients have it. */
export function hasMaster({ nodes }: Pick<Snapshot, "nodes">): boolean {
  return nodes.some(({ state, role }) => state === "up" && role === "master");
}

/** Why no node of ours is the named master: for a snapshot in which none is. */
export function describeMissingMaster(snapshot: Snapshot): string {
  const { master } = snapshot;
  const displaced = listDisplacedNodes(snapshot);
  if (displaced.length > 0) return describeForeignListeners(displaced);
  if (master === null) return "no majority of the Sentinels names one";
  return `the Sentinels name ${master.host}:${master.port}, which is no node of this cluster`;
}

/** The master that the Sentinels name: a node of ours, or `HOST:PORT` of another server; null for nobody. */
export function getMasterName({ master }: Snapshot): string | null {
  return master === null ? null : (master.node ?? `${master.host}:${master.port}`);
}

/** The node that the Sentinels name, where it answers. */
export function findReachableMaster({ nodes, master }: Snapshot): RedisStatus | undefined {
  return nodes.find(({ node, state }) => node === master?.node && state === "up");
}

/** Data nodes and Sentinels that do not answer. */
export function listUnavailableNodes({ nodes, sentinels }: Snapshot): NodeId[] {
  const unavailable = [...nodes.filter(({ state }) => state !== "up"), ...sentinels.filter(({ up }) => !up)];
  return unavailable.map(({ node }) => node);
}

export function findRedisNodeConfig(view: ClusterView, id: NodeId): RedisNode | null {
  return view.topology.redis.nodes.find((node) => node.id === id) ?? null;
}

/** `redis-slave-1`, or `10.0.0.9:6379` when no node of ours has that address. */
export function formatNodeOrAddress(topology: Topology, { host, port }: Address): string {
  return findNodeByAddress(topology, host, port)?.id ?? `${host}:${port}`;
}

/** The data node of ours at an address; null for any other, and for one that is not told in full. */
export function findRedisNodeIdAt(
  topology: Topology,
  address: { host: string | null; port: number | null } | null,
): NodeId | null {
  if (address === null || address.host === null || address.port === null) return null;
  const node = findNodeByAddress(topology, address.host, address.port);
  return node?.kind === "redis" ? node.id : null;
}

/** True when both are the address of one of our nodes, or are simply equal: a node may have several. */
export function isSameNode(topology: Topology, one: Address, other: Address): boolean {
  return formatNodeOrAddress(topology, one) === formatNodeOrAddress(topology, other);
}

/** `a`, `a and b`, `a, b and c` */
export function formatList(names: readonly string[]): string {
  const last = names.at(-1) ?? "";
  return names.length < 2 ? last : `${names.slice(0, -1).join(", ")} and ${last}`;
}

/** The operation that changes the cluster now, if any: one that only waits leaves repairs to the steward. */
export function getActiveOperation(operation: OperationStatus | null): OperationStatus | null {
  return operation?.waits === true ? null : operation;
}

/** Why an operation is not allowed now, and what to do first. */
export interface OperationRefusal {
  reason: string;
  next: string;
}

/**
 * Whether each node is meant to be up, or was stopped on request. Null where nobody knows: a steward in a container of its own
 * reads no wishes, and a cluster that was stopped as a whole has no steward.
 */
export function getDesiredRunStates({
  nodes,
  sentinels,
}: Pick<Snapshot, "nodes" | "sentinels">): Map<NodeId, boolean> | null {
  const all = [...nodes, ...sentinels];
  return all.some(({ wanted }) => wanted) ? new Map(all.map(({ node, wanted }) => [node, wanted])) : null;
}
