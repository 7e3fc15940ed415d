import type { OperationRefusal } from "../../cluster/cluster-view.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { usesBridgeNetwork, findNodeByAddress, type Topology } from "../../config/topology.ts";
import { isLoopback } from "../../config/names-and-addresses.ts";
import { sumKeyCounts } from "../backup/backup-manifest.ts";

/** The status of the external master, as the server reports it. */
export interface ExternalMasterStatus {
  isCluster: boolean;
  /** The server that it replicates from; null for a master. */
  replicaOf: Address | null;
  /** The master name under which Sentinels monitor the server; null if none does. */
  monitoredAs: string | null;
  /** The number of Sentinels that monitor the server. */
  sentinelCount: number;
  keys: Record<string, number>;
  bytes: number | null;
}

/** Formats an address as `host:port`. */
export const formatHostPort = ({ host, port }: Address) => `${host}:${port}`;
/** Formats a number of keys as `1 key` or `5 keys`. */
export const formatKeyCount = (count: number) => `${count} ${count === 1 ? "key" : "keys"}`;

/**
 * Returns the reason why the server cannot be adopted into the cluster in its current state, or null if it
 * can.
 *
 * @param isResumed true if an earlier run started this adoption, so the cluster may already hold the server's
 *   keys and monitor it
 */
export function checkAdoptionPreconditions(
  topology: Topology,
  snapshot: Snapshot,
  server: Address,
  status: ExternalMasterStatus,
  isResumed: boolean,
): OperationRefusal | null {
  const { name, security, sentinel } = topology;
  const master = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
  const keyCount = sumKeyCounts(master?.keys ?? {});
  if (findNodeByAddress(topology, server.host, server.port) !== null)
    return { reason: `it is a node of ${name}`, next: "vedette switchover makes another node master" };
  if (keyCount > 0 && !isResumed)
    return {
      reason: `${name} holds ${formatKeyCount(keyCount)}, which would have to go`,
      next: `vedette backup, then vedette flush-all; or a cluster of its own`,
    };
  if (status.replicaOf !== null)
    return {
      reason: `it copies ${formatHostPort(status.replicaOf)}`,
      next: `vedette adopt ${formatHostPort(status.replicaOf)}`,
    };
  if (status.isCluster)
    return {
      reason: "it is a node of Redis Cluster, which needs no Sentinel",
      next: "vedette restore takes its dump.rdb",
    };
  if (status.monitoredAs !== null && status.monitoredAs !== name)
    return {
      reason: `Sentinels watch it as ${status.monitoredAs}, by which clients ask for it, and this cluster is ${name}`,
      next: `vedette clean, then name: ${status.monitoredAs} in vedette.yaml, vedette up, and this again`,
    };
  // The old Sentinels could form a majority without the cluster's Sentinels, and they may be unable to reach
  // the nodes.
  if (status.sentinelCount > sentinel.nodes.length)
    return {
      reason: `${status.sentinelCount} Sentinels watch it, and would outvote the ${sentinel.nodes.length} of ${name}`,
      next: `sentinel.count: ${status.sentinelCount} in vedette.yaml, vedette up, and this again`,
    };
  if (security.tls !== null)
    return {
      reason: "the nodes speak TLS alone, and it could not copy them",
      next: "switch security.tls on afterwards",
    };
  if (usesBridgeNetwork(topology) && isLoopback(server.host))
    return {
      reason: "the nodes are in containers, and do not reach what listens on this machine's loopback address",
      next: "have it listen on the machine's own address, too, and adopt it by that",
    };
  if (isLoopback(topology.redis.nodes[0].host) && !isLoopback(server.host))
    return {
      reason: "the nodes are on the loopback address, where it could not reach them",
      next: "put the machine's address into vedette.yaml (bind, announce), vedette up, and this again",
    };
  return null;
}
