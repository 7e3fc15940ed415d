import { allNodes, type Topology } from "../topology/model.ts";
import type { Address, SentinelSeen } from "./snapshot.ts";
import { sameNode } from "./view.ts";

type ReplicaEntry = SentinelSeen["replicas"][number];

/**
 * The entries that a Sentinel remembers and this topology does not have, one name each. Sentinel's lists only grow.
 *
 * `count` is how many Sentinels there should be.
 */
export function staleEntries(topology: Topology, count: number, sentinel: SentinelSeen): string[] {
  const name = ({ host, port }: Address) => `${host}:${port}`;
  const gone = (each: ReplicaEntry) => isUnknown(topology, each) && !isAlive(each) && each.port > 0;
  const replicas = sentinel.replicas.filter(gone).map((each) => `the replica ${name(each)}`);
  const unknown = sentinel.peers.filter((each) => isUnknown(topology, each));
  const peers = unknown.filter(({ up }) => !up).map((each) => `the Sentinel ${name(each)}`);
  const rest = (sentinel.otherSentinels ?? 0) - (count - 1) - unknown.length;
  return [...replicas, ...peers, ...(rest > 0 ? [`${rest} Sentinel${rest > 1 ? "s" : ""} too many`] : [])];
}

/**
 * Where programs copy the master, or did, that are no servers: redis-cli with `--replica` or `--rdb`. A master lists them
 * with port 0. A Sentinel notes that, never connects to it, and forgets it only when it is reset.
 */
export function copiers(sentinel: SentinelSeen): string[] {
  return sentinel.replicas.filter(({ port }) => port === 0).map(({ host }) => host);
}

/** Servers that copy the master and are no nodes of this topology: a Sentinel would find them again after a reset. */
export function foreignReplicas(topology: Topology, sentinel: SentinelSeen): ReplicaEntry[] {
  return sentinel.replicas.filter((each) => isUnknown(topology, each) && isAlive(each));
}

/**
 * Of those that are no nodes of this topology whom a failover may promote now. Whether their link is up is their own word, and
 * Sentinel takes one whose link went down a moment ago (sentinelSelectSlave).
 */
export function rivals(topology: Topology, sentinel: SentinelSeen): ReplicaEntry[] {
  return sentinel.replicas.filter(
    (each) => isUnknown(topology, each) && each.port > 0 && each.priority > 0 && !isAway(each.flags),
  );
}

/** Sentinels that are alive, know this one and are none of ours. */
export function strangerSentinels(topology: Topology, sentinel: SentinelSeen): Address[] {
  return sentinel.peers.filter((each) => isUnknown(topology, each) && each.up);
}

function isUnknown(topology: Topology, address: Address): boolean {
  return !allNodes(topology).some((node) => sameNode(topology, node, address));
}

function isAlive({ linkUp, flags }: ReplicaEntry): boolean {
  return linkUp && !isAway(flags);
}

/** As a Sentinel flags an instance that does not answer it. */
export function isAway(flags: readonly string[]): boolean {
  return flags.some((flag) => flag === "s_down" || flag === "disconnected");
}
