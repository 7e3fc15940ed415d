import { getContainerName } from "./docker.ts";
import type { ConsoleSettings } from "./console.ts";
import type { ClusterNode, Topology } from "./model.ts";
import { parseBindEntry, isWildcardAddress } from "./names.ts";
import { PROXY_ID, type ProxySettings } from "./proxy.ts";

const LOOPBACK_NAMES = ["localhost", "127.0.0.1", "::1"];

/** Under which clients may call the proxy. */
export function listProxyCertificateNames({ name, runtime }: Topology, { bind }: ProxySettings): string[] {
  const bound = bind.map(parseBindEntry).filter((address) => !isWildcardAddress(address));
  const containerNames = runtime === "docker" ? [getContainerName(name, PROXY_ID)] : [];
  return [...new Set([...bound, PROXY_ID, ...containerNames, ...LOOPBACK_NAMES])];
}

/**
 * Under which browsers may call the console: nodes have the addresses by which others know this machine.
 *
 * @param own all addresses of this machine, on which it listens where it listens on all
 */
export function listConsoleCertificateNames(
  { redis }: Topology,
  { bind }: ConsoleSettings,
  hostAddresses: readonly string[],
): string[] {
  const bound = [
    parseBindEntry(bind),
    ...redis.nodes.map(({ host }) => host),
    ...(isWildcardAddress(parseBindEntry(bind)) ? hostAddresses : []),
  ];
  return [...new Set([...bound.filter((address) => !isWildcardAddress(address)), ...LOOPBACK_NAMES])];
}

/** Every name and address under which somebody may call a node, which its certificate must have. */
export function listNodeCertificateNames(topology: Topology, node: ClusterNode): string[] {
  const bound = node.bind.map(parseBindEntry).filter((address) => !isWildcardAddress(address));
  const containerNames = topology.runtime === "docker" ? [getContainerName(topology.name, node.id)] : [];
  const all = [node.host, node.reach.host, ...bound, node.id, ...containerNames, ...LOOPBACK_NAMES];
  return [...new Set(all)];
}
