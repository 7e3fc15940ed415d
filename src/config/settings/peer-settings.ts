import { listAllNodes, type Topology } from "../topology.ts";
import { isIpAddress } from "../names-and-addresses.ts";
import type { ConfigProblemCollector } from "../config-problems.ts";
import { formatTypoSuggestion } from "../../base/typo-suggestions.ts";
import type { SettingOrigin } from "../value-resolver.ts";

/** Settings and checks that depend on the whole set of nodes. */

/**
 * Makes every node announce its address if its peers could otherwise see a different one.
 *
 * A master lists its replicas by the source address of their connections, and Sentinels announce theirs. The kernel picks
 * that address by the route to the peer, so it is certain only between nodes at 127.0.0.1.
 */
export function enableAnnounceIfNeeded(topology: Topology): void {
  const nodes = listAllNodes(topology);
  if (nodes.every(({ host }) => host === "127.0.0.1")) return;
  const reason = "outgoing connections may have another source address";
  for (const node of nodes) node.announceOrigin ??= { from: "derived", reason };
}

/**
 * Enables `resolve-hostnames` and `announce-hostnames` on the Sentinels if any node has a host name.
 * Otherwise a Sentinel refuses to start with a host name in its configuration.
 */
export function enableSentinelHostnames(topology: Topology): void {
  if (listAllNodes(topology).every((node) => isIpAddress(node.host))) return;
  const origin: SettingOrigin = { from: "derived", reason: "a node address is a host name" };
  for (const sentinel of topology.sentinel.nodes) {
    for (const name of ["resolve-hostnames", "announce-hostnames"]) {
      if (sentinel.directives.some(({ args }) => args[0] === name)) continue;
      sentinel.directives.push({ name: "sentinel", args: [name, "yes"], origin });
    }
  }
}

/** Reports entries under `redis.nodes` or `sentinel.nodes` that name no node of the cluster. */
export function checkNodeNames(
  kind: "redis" | "sentinel",
  ids: string[],
  nodes: Record<string, unknown>,
  problems: ConfigProblemCollector,
): void {
  if (problems.hasError(kind === "redis" ? "redis.replicas" : "sentinel.count")) return;
  const otherKindPattern = kind === "redis" ? /^redis-sentinel-/ : /^redis-(?:master$|slave-|\d+$)/;
  for (const id of Object.keys(nodes)) {
    if (ids.includes(id)) continue;
    const otherSectionHint = `set it under ${kind === "redis" ? "sentinel" : "redis"}.nodes`;
    const hint = otherKindPattern.test(id)
      ? otherSectionHint
      : (formatTypoSuggestion(id, ids) ?? `the nodes are ${formatIdList(ids)}`);
    problems.error(`${kind}.nodes.${id}`, "is not a node of this cluster", { atKey: true, hint });
  }
}

function formatIdList(ids: string[]): string {
  return ids.length <= 2 ? ids.join(" and ") : `${ids.slice(0, 2).join(", ")} … ${ids.at(-1)}`;
}
