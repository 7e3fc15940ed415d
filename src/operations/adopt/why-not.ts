import type { Refusal } from "../../cluster/view.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { isBridged, nodeAt, type Topology } from "../../topology/model.ts";
import { isLoopback } from "../../topology/names.ts";
import { totalOf } from "../backup/manifest.ts";

/** A Redis that is to be adopted, as it tells of itself. */
export interface ServerSeen {
  isCluster: boolean;
  /** The server that it copies; null for a master. */
  follows: Address | null;
  /** Its name among the Sentinels that watch it; null where none does. */
  watchedAs: string | null;
  /** How many do. */
  watchers: number;
  keys: Record<string, number>;
  bytes: number | null;
}

export const nameOf = ({ host, port }: Address) => `${host}:${port}`;
export const keysOf = (count: number) => `${count} ${count === 1 ? "key" : "keys"}`;

/**
 * Why this server cannot be adopted into this cluster as it is.
 *
 * @param isBegun it was begun before, so that the cluster may hold its keys, and watch it
 */
export function whyNot(
  topology: Topology,
  snapshot: Snapshot,
  server: Address,
  seen: ServerSeen,
  isBegun: boolean,
): Refusal | null {
  const { name, security, sentinel } = topology;
  const own = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
  const held = totalOf(own?.keys ?? {});
  if (nodeAt(topology, server.host, server.port) !== null)
    return { reason: `it is a node of ${name}`, next: "vedette switchover makes another node master" };
  if (held > 0 && !isBegun)
    return {
      reason: `${name} holds ${keysOf(held)}, which would have to go`,
      next: `vedette backup, then vedette flush-all; or a cluster of its own`,
    };
  if (seen.follows !== null)
    return { reason: `it copies ${nameOf(seen.follows)}`, next: `vedette adopt ${nameOf(seen.follows)}` };
  if (seen.isCluster)
    return {
      reason: "it is a node of Redis Cluster, which needs no Sentinel",
      next: "vedette restore takes its dump.rdb",
    };
  if (seen.watchedAs !== null && seen.watchedAs !== name)
    return {
      reason: `Sentinels watch it as ${seen.watchedAs}, by which clients ask for it, and this cluster is ${name}`,
      next: `vedette clean, then name: ${seen.watchedAs} in vedette.yaml, vedette up, and this again`,
    };
  // Together with ours they would have a majority without them, and may not reach the nodes.
  if (seen.watchers > sentinel.nodes.length)
    return {
      reason: `${seen.watchers} Sentinels watch it, and would outvote the ${sentinel.nodes.length} of ${name}`,
      next: `sentinel.count: ${seen.watchers} in vedette.yaml, vedette up, and this again`,
    };
  if (security.tls !== null)
    return {
      reason: "the nodes speak TLS alone, and it could not copy them",
      next: "switch security.tls on afterwards",
    };
  if (isBridged(topology) && isLoopback(server.host))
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
