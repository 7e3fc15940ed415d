import { getContainerName } from "./settings/docker-settings.ts";
import type { ConsoleSettings } from "./settings/console-settings.ts";
import type { ClusterNode, Topology } from "./topology.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";
import { parseBindEntry, isWildcardAddress } from "./names-and-addresses.ts";
import { PROXY_ID, type ProxySettings } from "./settings/proxy-settings.ts";

const LOOPBACK_NAMES = ["localhost", "127.0.0.1", "::1"];

/**
 * Returns the host names and addresses that clients may use for the proxy, which its certificate must cover.
 * On plain hosts, all proxies share one certificate.
 */
export function listProxyCertificateNames(topology: Topology, { bind, virtualIp }: ProxySettings): string[] {
  const hostAddresses = topology.hosts.flatMap((host) => [host.address, ...host.bind]);
  const bound = [...bind, ...(virtualIp === null ? [] : [virtualIp]), ...hostAddresses]
    .map(parseBindEntry)
    .filter((address) => !isWildcardAddress(address));
  const containerNames = listContainerHostNames(topology, PROXY_ID);
  return [...new Set([...bound, PROXY_ID, ...containerNames, ...LOOPBACK_NAMES])];
}

/**
 * Returns the host names and addresses that browsers may use for the console. Includes the nodes' announced
 * addresses, by which other hosts know this one.
 *
 * @param hostAddresses all addresses of this host, included if the console binds to a wildcard address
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

/** Returns the host names and addresses that clients may use for a node, which its certificate must cover. */
export function listNodeCertificateNames(topology: Topology, node: ClusterNode): string[] {
  const bound = node.bind.map(parseBindEntry).filter((address) => !isWildcardAddress(address));
  const containerNames = listContainerHostNames(topology, node.id);
  const all = [node.host, node.connectAddress.host, ...bound, node.id, ...containerNames, ...LOOPBACK_NAMES];
  return [...new Set(all)];
}

function listContainerHostNames({ name, runtime }: Topology, id: string): string[] {
  return RUNTIME_TRAITS[runtime].usesDockerNetwork ? [getContainerName(name, id)] : [];
}
