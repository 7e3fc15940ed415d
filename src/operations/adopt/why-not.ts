import type { OperationRefusal } from "../../cluster/view.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { usesBridgeNetwork, findNodeByAddress, type Topology } from "../../topology/model.ts";
import { isLoopback } from "../../topology/names.ts";
import { sumKeyCounts } from "../backup/manifest.ts";

/** A Redis that is to be adopted, as it tells of itself. */
export interface ExternalMasterStatus {
  isCluster: boolean;
  /** The server that it copies; null for a master. */
  replicaOf: Address | null;
  /** Its name among the Sentinels that watch it; null where none does. */
  monitoredAs: string | null;
  /** How many do. */
  sentinelCount: number;
  keys: Record<string, number>;
  bytes: number | null;
}

export const formatHostPort = ({ host, port }: Address) => `${host}:${port}`;
export const formatKeyCount = (count: number) => `${count} ${count === 1 ? "key" : "keys"}`;

/**
 * Why this server cannot be adopted into this cluster as it is.
 *
 * @param isBegun it was begun before, so that the cluster may hold its keys, and watch it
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
  // Together with ours they would have a majority without them, and may not reach the nodes.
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
