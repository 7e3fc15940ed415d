import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { OperationRefusal } from "../../cluster/cluster-view.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { usesBridgeNetwork, findNodeByAddress, type Topology } from "../../config/topology.ts";
import { isLoopback } from "../../config/names-and-addresses.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";
import { pluralize } from "../../base/units.ts";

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
  /** The server's memory usage without its replication backlog. */
  bytes: number | null;
}

/** Formats an address as `host:port`. */
export const formatHostPort = ({ host, port }: Address) => `${host}:${port}`;
/**
 * Returns the reason why the server cannot be adopted into the cluster in its current state, or null if it
 * can.
 */
export function checkAdoptionPreconditions(
  topology: Topology,
  snapshot: Snapshot,
  server: Address,
  status: ExternalMasterStatus,
): OperationRefusal | null {
  const { name, sentinel } = topology;
  // When an adoption resumes, the replicas' keys came from the server. Clients may have written a master's keys.
  const masters = snapshot.nodes.filter(({ role }) => role === "master");
  const keyCount = Math.max(0, ...masters.map(({ keys }) => sumKeyCounts(keys ?? {})));
  if (findNodeByAddress(topology, server.host, server.port) !== null)
    return {
      reason: `the server is already a node of ${name}`,
      next: advise`run ${vedette`switchover`} to promote another node to master`,
    };
  // This comes before the advice to flush, because the flush would reach the server.
  if (
    status.replicaOf !== null &&
    findNodeByAddress(topology, status.replicaOf.host, status.replicaOf.port) !== null
  )
    return {
      reason: `the server already replicates from a node of ${name}`,
      next: advise`if a failover interrupted its adoption, run ${vedette`adopt --rollback`} to make it master again, then retry`,
    };
  if (keyCount > 0)
    return {
      reason: `${name} has ${pluralize(keyCount, "key")}, which the adoption would delete`,
      next: advise`run ${vedette`backup`} and then ${vedette`flush-all`}, or adopt the server into a new cluster`,
    };
  if (status.replicaOf !== null)
    return {
      reason: `the server is a replica of ${formatHostPort(status.replicaOf)}`,
      next: advise`adopt its master instead: run ${vedette`adopt ${formatHostPort(status.replicaOf)}`}`,
    };
  if (status.isCluster)
    return {
      reason: "the server is a Redis Cluster node, and Redis Cluster does not use Sentinel",
      next: advise`load its dump.rdb with ${vedette`restore`} instead`,
    };
  if (status.monitoredAs !== null && status.monitoredAs !== name)
    return {
      reason: `its Sentinels and clients use the master name ${status.monitoredAs}, but this cluster is named ${name}`,
      next: advise`run ${vedette`clean`}, set ${setting("name", status.monitoredAs)} in ${CONFIG_FILE}, run ${APPLY_CONFIG}, then retry`,
    };
  // The old Sentinels could form a majority without the cluster's Sentinels, and they may be unable to reach
  // the nodes.
  if (status.sentinelCount > sentinel.nodes.length)
    return {
      reason: `${status.sentinelCount} Sentinels monitor the server and would outvote the ${sentinel.nodes.length} Sentinels of ${name}`,
      next: advise`set ${setting("sentinel.count", status.sentinelCount)} in ${CONFIG_FILE}, run ${APPLY_CONFIG}, then retry`,
    };
  if (usesBridgeNetwork(topology) && isLoopback(server.host))
    return {
      reason: "the nodes run in containers and cannot reach the loopback address of this host",
      next: "bind the server to the host's network address as well, and adopt it with that address",
    };
  if (isLoopback(topology.redis.nodes[0].host) && !isLoopback(server.host))
    return {
      reason: "the nodes listen on the loopback address, so the server cannot reach them",
      next: advise`set bind and announce to the host's network address in ${CONFIG_FILE}, run ${APPLY_CONFIG}, then retry`,
    };
  return null;
}
