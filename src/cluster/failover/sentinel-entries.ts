import { listAllNodes, type Topology } from "../../config/topology.ts";
import type { Address, SentinelStatus } from "../snapshot.ts";
import { isSameNode } from "../cluster-view.ts";

export type ReplicaEntry = SentinelStatus["replicas"][number];

/**
 * Describes each dead replica or Sentinel that a Sentinel still lists although it is not in the topology.
 * Sentinel never removes entries on its own.
 *
 * @param sentinelCount the configured number of Sentinels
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
    ...(surplus > 0 ? [`${surplus} extra Sentinel${surplus > 1 ? "s" : ""}`] : []),
  ];
}

/**
 * Returns the hosts from which tools such as `redis-cli --replica` or `--rdb` replicate, or once replicated,
 * from the master.
 *
 * The master lists these clients with port 0. Sentinel records them, never connects to them, and removes them
 * only on a reset.
 */
export function listRedisCliReplicaHosts(sentinel: SentinelStatus): string[] {
  return sentinel.replicas.filter(({ port }) => port === 0).map(({ host }) => host);
}

/**
 * Returns the live replicas that a Sentinel lists and that are not in the topology. The Sentinel would
 * rediscover them after a reset.
 */
export function listForeignReplicas(topology: Topology, sentinel: SentinelStatus): ReplicaEntry[] {
  return sentinel.replicas.filter((entry) => isUnmanaged(topology, entry) && isAlive(entry));
}

/**
 * Returns the replicas outside the topology that this Sentinel could promote now.
 *
 * The link state is ignored: it is self-reported, and Sentinel accepts a replica whose link went down
 * recently (sentinelSelectSlave).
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

/** Returns the live peers of a Sentinel that are not in the topology. */
export function listForeignSentinels(topology: Topology, sentinel: SentinelStatus): Address[] {
  return sentinel.peers.filter((entry) => isUnmanaged(topology, entry) && entry.up);
}

function isUnmanaged(topology: Topology, address: Address): boolean {
  return !listAllNodes(topology).some((node) => isSameNode(topology, node, address));
}

function isAlive({ linkUp, flags }: ReplicaEntry): boolean {
  return linkUp && !isFlaggedUnreachable(flags);
}

/** Returns true if a Sentinel's flags for an instance include `s_down` or `disconnected`. */
export function isFlaggedUnreachable(flags: readonly string[]): boolean {
  return flags.some((flag) => flag === "s_down" || flag === "disconnected");
}
