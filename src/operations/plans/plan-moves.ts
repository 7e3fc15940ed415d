import type { Snapshot } from "../../cluster/snapshot.ts";
import type { OldWay } from "../../runtimes/old-way.ts";
import { companions } from "../../topology/companions.ts";
import { allNodes, findNode, isBridged, mapNodes, type NodeId, type Topology } from "../../topology/model.ts";
import { bindAddress, isWildcard } from "../../topology/names.ts";
import { restartOrder } from "./plan-restart.ts";

/** Nodes that are elsewhere than the topology has them. */
export function nodesToMove(topology: Topology, running: Topology): NodeId[] {
  return allNodes(topology).flatMap(({ id, host, port }) => {
    const now = findNode(running, id);
    return now === null || (now.host === host && now.port === port) ? [] : [id];
  });
}

/** The running cluster with one of its nodes where the topology has it. */
export function withMoved(running: Topology, topology: Topology, id: NodeId): Topology {
  return mapNodes(running, (node) => (node.id === id ? { ...node, ...findNode(topology, id) } : node));
}

/**
 * The node that moves next; null when none can, or is to. Sentinels are last: clients that know their old addresses alone find the master by them for
 * as long as possible.
 */
export function nextToMove(topology: Topology, running: Topology, snapshot: Snapshot): NodeId | null {
  const due = new Set(nodesToMove(topology, running));
  const isFree = (id: NodeId) => {
    const port = findNode(topology, id)?.port;
    return allNodes(running).every((other) => other.id === id || other.port !== port);
  };
  const order = restartOrder(snapshot).filter((id) => due.has(id) && isFree(id));
  const isSentinel = (id: NodeId) => topology.sentinel.nodes.some((node) => node.id === id);
  return order.find((id) => !isSentinel(id)) ?? order[0] ?? null;
}

/** Whether nodes change places in a circle, in which none finds its port free. */
export function isCircle(topology: Topology, running: Topology, snapshot: Snapshot): boolean {
  const next = nextToMove(topology, running, snapshot);
  if (next === null) return nodesToMove(topology, running).length > 0;
  return isCircle(topology, withMoved(running, topology, next), snapshot);
}

/** Addresses at which clients of this machine, and of others, still come, and nobody is to be: they lead on from there. */
export function doorsLeft(topology: Topology, running: Topology): OldWay["doors"] {
  const taken = new Set([...allNodes(topology), ...companions(topology)].map(({ port }) => port));
  return nodesToMove(topology, running).flatMap((id) => {
    const node = findNode(running, id);
    if (node === null || taken.has(node.port)) return [];
    // A port published for a container is free once that container is replaced.
    const hosts = isBridged(topology) ? node.bind.map(listening) : [node.host];
    return hosts.map((host) => ({ node: id, host, port: node.port, plain: false }));
  });
}

function listening(entry: string): string {
  const address = bindAddress(entry);
  if (!isWildcard(address)) return address;
  return address.includes(":") ? "::" : "0.0.0.0";
}
