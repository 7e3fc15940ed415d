import type { ClusterNode, Topology } from "../topology/model.ts";
import { isIp } from "../topology/names.ts";

/** Behind the name of a node in its other place. No name of a node has a colon. */
const THERE = ":there";

/** Certificates that are made have the node's name; HAProxy compares names, and no addresses. */
export function nameToVerify({ security }: Topology, { id, host }: ClusterNode): string {
  if (security.tls?.own == null) return ` verifyhost ${id.replace(THERE, "")}`;
  return isIp(host) ? "" : ` verifyhost ${host}`;
}

/** The topology with all places in which the proxy looks for nodes. */
export function asProxied(topology: Topology): Topology {
  const { redis, sentinel } = topology.proxied ?? topology;
  return { ...topology, redis, sentinel: { ...topology.sentinel, ...sentinel } };
}

/**
 * Has the proxy look for each node that moves from one topology's place to the other's in both: at any time it is in one of them.
 */
export function lookedForInBoth(from: Topology, to: Topology): NonNullable<Topology["proxied"]> {
  const both = <T extends ClusterNode>([first, ...others]: [T, ...T[]], then: readonly T[]): [T, ...T[]] => {
    const before = [first, ...others];
    const moved = then.filter(({ id, host, port }) =>
      before.some((node) => node.id === id && (node.host !== host || node.port !== port)),
    );
    return [first, ...others, ...moved.map((node) => ({ ...node, id: `${node.id}${THERE}` }))];
  };
  return {
    redis: { nodes: both(from.redis.nodes, to.redis.nodes) },
    sentinel: { nodes: both(from.sentinel.nodes, to.sentinel.nodes) },
  };
}

/** Has the proxy look at a server that is adopted, too: the Sentinels may name it. */
export function lookedForAt(
  topology: Topology,
  { host, port }: Pick<ClusterNode, "host" | "port">,
): NonNullable<Topology["proxied"]> {
  const { redis, sentinel } = asProxied(topology);
  const guest = { ...redis.nodes[0], id: `adopted${THERE}`, host, port };
  return { redis: { nodes: [...redis.nodes, guest] }, sentinel };
}
