import { findNode, getDirectiveValue, type NodeId, type Topology } from "../../topology/model.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { ClusterView } from "../view.ts";

/** Of `maxclients`: the rest is soon gone when a failover makes every client connect anew. */
const CLIENT_WARNING_FRACTION = 0.8;

/** Nodes and Sentinels that will soon turn clients away. */
export function checkClientCounts({ topology, snapshot }: ClusterView): Finding[] {
  return [...snapshot.nodes, ...snapshot.sentinels].flatMap(({ node, clients, maxClients }) => {
    if (clients === null || maxClients === null || clients <= maxClients * CLIENT_WARNING_FRACTION) return [];
    return createFinding("NODE_CROWDED", "warning", node, {
      message: `${node} has ${clients} clients and turns away all above ${maxClients} (maxclients)`,
      action: getMaxClientsHint(topology, node),
    });
  });
}

/** It goes on for those whom it has let in, Sentinels and replicas among them: nobody promotes another for it. */
export function createMaxClientsFinding({ topology }: ClusterView, id: string): Finding {
  const node = findNode(topology, id);
  const maxClients = node === null ? undefined : getDirectiveValue(node, "maxclients");
  return createFinding("NODE_FULL", "error", id, {
    message: `${id} turns new clients away, as it has as many as it may${maxClients === undefined ? "" : ` (maxclients ${maxClients})`}`,
    action: getMaxClientsHint(topology, id),
  });
}

function getMaxClientsHint(topology: Topology, id: NodeId): string {
  const kind = findNode(topology, id)?.kind ?? "redis";
  // A Sentinel reads it only when it starts.
  const applyCommand = kind === "redis" ? "vedette up" : `vedette restart ${id}`;
  return `end clients that nobody needs; to let more in, raise ${kind}.config.maxclients in vedette.yaml, then ${applyCommand}`;
}
