import { listAllNodes, type Topology } from "../topology/model.ts";
import type { Address, SentinelStatus } from "./snapshot.ts";
import { isSameNode } from "./view.ts";

type ReplicaEntry = SentinelStatus["replicas"][number];

/**
 * The entries that a Sentinel remembers and this topology does not have, one name each. Sentinel's lists only grow.
 *
 * `count` is how many Sentinels there should be.
 */
export function listStaleSentinelEntries(
  topology: Topology,
  sentinelCount: number,
  sentinel: SentinelStatus,
): string[] {
  const formatAddress = ({ host, port }: Address) => `${host}:${port}`;
  const isStale = (entry: ReplicaEntry) => isUnmanaged(topology, entry) && !isAlive(entry) && entry.port > 0;
  const replicas = sentinel.replicas.filter(isStale).map((entry) => `the replica ${formatAddress(entry)}`);
  const unknown = sentinel.peers.filter((entry) => isUnmanaged(topology, entry));
  const peers = unknown.filter(({ up }) => !up).map((entry) => `the Sentinel ${formatAddress(entry)}`);
  const surplus = (sentinel.otherSentinels ?? 0) - (sentinelCount - 1) - unknown.length;
  return [
    ...replicas,
    ...peers,
    ...(surplus > 0 ? [`${surplus} Sentinel${surplus > 1 ? "s" : ""} too many`] : []),
  ];
}

/**
 * Where programs copy the master, or did, that are no servers: redis-cli with `--replica` or `--rdb`. A master lists them
 * with port 0. A Sentinel notes that, never connects to it, and forgets it only when it is reset.
 */
export function listReplicationToolHosts(sentinel: SentinelStatus): string[] {
  return sentinel.replicas.filter(({ port }) => port === 0).map(({ host }) => host);
}

/** Servers that copy the master and are no nodes of this topology: a Sentinel would find them again after a reset. */
export function listForeignReplicas(topology: Topology, sentinel: SentinelStatus): ReplicaEntry[] {
  return sentinel.replicas.filter((entry) => isUnmanaged(topology, entry) && isAlive(entry));
}

/**
 * Of those that are no nodes of this topology whom a failover may promote now. Whether their link is up is their own word, and
 * Sentinel takes one whose link went down a moment ago (sentinelSelectSlave).
 */
export function listPromotableForeignReplicas(topology: Topology, sentinel: SentinelStatus): ReplicaEntry[] {
  return sentinel.replicas.filter(
    (entry) =>
      isUnmanaged(topology, entry) &&
      entry.port > 0 &&
      entry.priority > 0 &&
      !isFlaggedUnreachable(entry.flags),
  );
}

/** Sentinels that are alive, know this one and are none of ours. */
export function listForeignSentinels(topology: Topology, sentinel: SentinelStatus): Address[] {
  return sentinel.peers.filter((entry) => isUnmanaged(topology, entry) && entry.up);
}

function isUnmanaged(topology: Topology, address: Address): boolean {
  return !listAllNodes(topology).some((node) => isSameNode(topology, node, address));
}

function isAlive({ linkUp, flags }: ReplicaEntry): boolean {
  return linkUp && !isFlaggedUnreachable(flags);
}

/** As a Sentinel flags an instance that does not answer it. */
export function isFlaggedUnreachable(flags: readonly string[]): boolean {
  return flags.some((flag) => flag === "s_down" || flag === "disconnected");
}
