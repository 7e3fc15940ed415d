import { advise, setting } from "../../base/remedy.ts";
import {
  listAllNodes,
  usesBridgeNetwork,
  type ClusterNode,
  type RedisNode,
  type Topology,
} from "../topology.ts";
import { RUNTIME_TRAITS } from "../runtime-traits.ts";
import { parseBindEntry, isIpAddress, isLoopback, isWildcardAddress } from "../names-and-addresses.ts";
import { isInSubnet } from "../docker-subnet.ts";
import { getNodeSettingKey, type ValidationRuleContext } from "./validation-rule.ts";
import { hasOwnPassword } from "../settings/security-settings.ts";

/** Reports an error if consecutive port numbering gives a node a port above 65535. */

export function checkPortRange(topology: Topology, { problems, getSourceKey }: ValidationRuleContext): void {
  for (const nodes of [topology.redis.nodes, topology.sentinel.nodes]) {
    const outOfRange = nodes.find((node) => node.port > 65_535);
    if (outOfRange === undefined) continue;
    problems.error(
      getSourceKey(getNodeSettingKey(outOfRange, "port")),
      `assigns ${outOfRange.id} a port above the maximum of 65535`,
      {
        found: outOfRange.port,
      },
    );
  }
}

/** Reports an error if two nodes use the same port on overlapping addresses. */
export function checkPortConflicts(
  topology: Topology,
  { problems, getSourceKey }: ValidationRuleContext,
): void {
  if (RUNTIME_TRAITS[topology.runtime].hasAddressPerNode) return;
  const nodes = listAllNodes(topology);
  nodes.forEach((node, i) => {
    const other = nodes.slice(0, i).find((earlier) => hasPortConflict(earlier, node));
    if (other === undefined) return;
    // Report the error at the likely mistake: a port that the file sets for one node, or else the base port
    // that the file sets.
    const configured = [node, other].filter((candidate) =>
      problems.positions.keys.has(getSourceKey(getNodeSettingKey(candidate, "port"))),
    );
    const culprit =
      configured.find(
        (candidate) =>
          getSourceKey(getNodeSettingKey(candidate, "port")) === getNodeSettingKey(candidate, "port"),
      ) ??
      configured[0] ??
      node;
    const conflicting = culprit === node ? other : node;
    problems.error(
      getSourceKey(getNodeSettingKey(culprit, "port")),
      `${culprit.id} and ${conflicting.id} use the same port`,
      {
        found: node.port,
        hint: "change the port of one of them",
      },
    );
  });
}

function hasPortConflict(a: ClusterNode, b: ClusterNode): boolean {
  if (a.port !== b.port || a.hostName !== b.hostName) return false;
  if (a.host === b.host) return true;
  const [bindsA, bindsB] = [a.bind.map(parseBindEntry), b.bind.map(parseBindEntry)];
  if (bindsA.some(isWildcardAddress) || bindsB.some(isWildcardAddress)) return true;
  return bindsA.some((address) => bindsB.includes(address));
}

/**
 * Reports an error if two data nodes have the same `unixsocket` or `tls-port`. This easily happens when the
 * directive is set for all nodes, and two processes cannot listen on one socket.
 */
export function checkSocketConflicts(topology: Topology, { problems }: ValidationRuleContext): void {
  for (const name of ["unixsocket", "tls-port"]) {
    const nodeByValue = new Map<string, RedisNode>();
    for (const node of topology.redis.nodes) {
      const directive = node.directives.find((candidate) => candidate.name === name);
      const value = directive?.args[0] ?? "";
      if (directive?.origin.from !== "file" || value === "" || value === "0") continue;
      const other = nodeByValue.get(value);
      nodeByValue.set(value, node);
      if (other === undefined || other.hostName !== node.hostName) continue;
      problems.error(directive.origin.key, `has the same value for ${other.id} and ${node.id}`, {
        found: value,
        hint: "set a different value for each node under redis.nodes.NODE.config",
      });
      break;
    }
  }
}

/**
 * Reports an error if a node binds a non-loopback address without authentication, which would let any client
 * take over the cluster.
 */
export function checkExposedNodesRequireAuth(
  topology: Topology,
  { problems, oncePerKey, getSourceKey }: ValidationRuleContext,
): void {
  if (topology.security.auth !== "off" || problems.hasError("security")) return;
  for (const node of listAllNodes(topology)) {
    const exposed = node.bind.find((address) => !isLoopback(parseBindEntry(address)));
    const key = getSourceKey(getNodeSettingKey(node, "bind"));
    if (exposed === undefined) continue;
    const message = "exposes the nodes to other hosts without authentication";
    if (node.hostName === undefined)
      oncePerKey.error(key, message, {
        found: exposed,
        hint: advise`set ${setting("security", "on")}, or bind to 127.0.0.1`,
      });
    else
      oncePerKey.error("security", message, {
        hint: "remove it, or set security: { tls: off } to disable only TLS",
      });
  }
}

/** Reports an error if the default security, which has no TLS, would send passwords over a network. */
export function checkDefaultSecurityOnLoopback(
  topology: Topology,
  { problems, oncePerKey, getSourceKey }: ValidationRuleContext,
): void {
  const { usesDefault, security, proxy } = topology;
  // Such a file may already serve other hosts, and an invalid file would block every command, including `down`.
  if (hasOwnPassword(security)) return;
  if (!usesDefault.auth || security.tls !== null || problems.positions.keys.has("security.tls")) return;
  const binds = [
    ...listAllNodes(topology).map(
      (node) => [getSourceKey(getNodeSettingKey(node, "bind")), node.bind] as const,
    ),
    ["proxy.bind", proxy?.bind ?? []] as const,
  ];
  for (const [key, bind] of binds) {
    const exposed = bind.find((address) => !isLoopback(parseBindEntry(address)));
    if (exposed === undefined) continue;
    oncePerKey.error(key, "would send passwords and data to other hosts in clear text", {
      found: exposed,
      hint: advise`set ${setting("security", "on")}, or bind to 127.0.0.1; on a trusted network, you can set ${setting("security", "{ tls: off }")}`,
    });
  }
}

function hasContainerAddress(topology: Topology, { host }: ClusterNode): boolean {
  return (
    RUNTIME_TRAITS[topology.runtime].hasAddressPerNode ||
    (usesBridgeNetwork(topology) && isInSubnet(topology.docker.subnet, host))
  );
}

/**
 * Reports an error if a node's advertised address is a wildcard, to which peers and clients cannot connect.
 */
export function checkWildcardAddresses(
  topology: Topology,
  { problems, oncePerKey, getSourceKey }: ValidationRuleContext,
): void {
  if (problems.hasError("announce") || topology.hosts.length > 0) return; // see `checkHostAddresses`
  for (const node of listAllNodes(topology)) {
    if (!isWildcardAddress(node.host) || problems.hasError(getNodeSettingKey(node, "announce"))) continue;
    const key = getSourceKey(
      getNodeSettingKey(node, node.announceOrigin?.from === "file" ? "announce" : "bind"),
    );
    oncePerKey.error(key, "is a wildcard address, which other nodes and clients cannot connect to", {
      found: node.host,
      hint: "set announce to an address of this host",
    });
  }
}

/**
 * Reports an error if a node announces a non-loopback IP address but binds only loopback. Gives advice if it
 * announces loopback while other nodes do not, or while it also listens on another address.
 */
export function checkAnnouncedAddresses(
  topology: Topology,
  { oncePerKey, getSourceKey }: ValidationRuleContext,
): void {
  // Skip nodes in a container network: they listen on an assigned address that does not appear in `bind`.
  const nodes = listAllNodes(topology).filter((node) => !hasContainerAddress(topology, node));
  const hasNonLoopbackNode = nodes.some((node) => !isLoopback(node.host));
  for (const node of nodes) {
    if (!node.announceOrigin || !isIpAddress(node.host) || isWildcardAddress(node.host)) continue;
    const key = getSourceKey(getNodeSettingKey(node, "announce"));
    const onlyLoopback = node.bind.every((address) => isLoopback(parseBindEntry(address)));
    if (onlyLoopback && !isLoopback(node.host)) {
      oncePerKey.error(key, `${node.id} announces an address that it does not listen on`, {
        found: node.host,
        hint: "add the address to bind",
      });
    } else if (isLoopback(node.host) && (hasNonLoopbackNode || !onlyLoopback)) {
      const text = `${node.id} announces the loopback address ${node.host}, which other hosts cannot use to reach it`;
      oncePerKey.info(key, text, { hint: "announce an address that every client can reach" });
    }
  }
}
