import { findNode, settingOf, type NodeId, type Topology } from "../../topology/model.ts";
import { finding, type Finding } from "../finding.ts";
import type { View } from "../view.ts";

/** Of `maxclients`: the rest is soon gone when a failover makes every client connect anew. */
const CROWDED = 0.8;

/** Nodes and Sentinels that will soon turn clients away. */
export function judgeCrowds({ topology, snapshot }: View): Finding[] {
  return [...snapshot.nodes, ...snapshot.sentinels].flatMap(({ node, clients, maxClients }) => {
    if (clients === null || maxClients === null || clients <= maxClients * CROWDED) return [];
    return finding("NODE_CROWDED", "warning", node, {
      message: `${node} has ${clients} clients and turns away all above ${maxClients} (maxclients)`,
      action: moreRoom(topology, node),
    });
  });
}

/** It goes on for those whom it has let in, Sentinels and replicas among them: nobody promotes another for it. */
export function nodeFull({ topology }: View, id: string): Finding {
  const node = findNode(topology, id);
  const given = node === null ? undefined : settingOf(node, "maxclients");
  return finding("NODE_FULL", "error", id, {
    message: `${id} turns new clients away, as it has as many as it may${given === undefined ? "" : ` (maxclients ${given})`}`,
    action: moreRoom(topology, id),
  });
}

function moreRoom(topology: Topology, id: NodeId): string {
  const kind = findNode(topology, id)?.kind ?? "redis";
  // A Sentinel reads it only when it starts.
  const then = kind === "redis" ? "vedette up" : `vedette restart ${id}`;
  return `end clients that nobody needs; to let more in, raise ${kind}.config.maxclients in vedette.yaml, then ${then}`;
}
