import { addExternalMasterToProxy } from "../../../render/proxy/haproxy-checks.ts";
import type { Topology } from "../../../config/topology.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../state/adoption-records.ts";
import { readStateRecord } from "../file-store.ts";

/**
 * Returns the topology for rendering the proxy configuration, extended with any external master being adopted.
 */
export function withProxyTopologyOverrides(topology: Topology): Topology {
  if (topology.proxy === null) return topology;
  const externalMaster = readStateRecord(topology.stateDir, EXTERNAL_MASTER_RECORD);
  if (externalMaster === null) return topology;
  return { ...topology, proxyBackends: addExternalMasterToProxy(topology, externalMaster) };
}
