import { findNode, getDirectiveValue, type NodeId, type Topology } from "../../config/topology.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";

/**
 * The fraction of `maxclients` above which a node is reported. The remaining slots fill quickly when a
 * failover makes all clients reconnect.
 */
const CLIENT_WARNING_FRACTION = 0.8;

/** Reports data nodes and Sentinels that are close to `maxclients`. */
export function checkClientCounts({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  return [...snapshot.nodes, ...snapshot.sentinels].flatMap(({ node, clients, maxClients }) => {
    if (clients === null || maxClients === null || clients <= maxClients * CLIENT_WARNING_FRACTION) return [];
    return createFinding("CLIENT_LIMIT_NEAR", "warning", node, {
      message: `${node} has ${clients} clients, close to its limit of ${maxClients} (maxclients)`,
      action: getMaxClientsHint(topology, node),
    });
  });
}

/**
 * Creates the finding for a node that has reached `maxclients`. It still serves existing connections,
 * including those of Sentinels and replicas, so no failover occurs.
 */
export function createMaxClientsFinding({ topology }: SnapshotWithTopology, id: string): Finding {
  const node = findNode(topology, id);
  const maxClients = node === null ? undefined : getDirectiveValue(node, "maxclients");
  return createFinding("CLIENT_LIMIT_REACHED", "error", id, {
    message: `${id} rejects new connections because it has reached its client limit${maxClients === undefined ? "" : ` (maxclients ${maxClients})`}`,
    action: getMaxClientsHint(topology, id),
  });
}

function getMaxClientsHint(topology: Topology, id: NodeId): string {
  const kind = findNode(topology, id)?.kind ?? "redis";
  // A Sentinel reads `maxclients` only at startup.
  const applyCommand = kind === "redis" ? "vedette up" : `vedette restart ${id}`;
  return `close unneeded client connections, or raise ${kind}.config.maxclients in vedette.yaml and run ${applyCommand}`;
}
