import {
  defineAddressListKey,
  defineDurationKey,
  defineOptionalKey,
  definePortKey,
  definePortOrOffKey,
  type ConfigKeyValuePair,
} from "../config-keys.ts";
import {
  findExposedAddress,
  getLocalConnectHost,
  isIpv4,
  isLoopback,
  parseBindEntry,
} from "../names-and-addresses.ts";
import {
  defineSection,
  withOnRowInConfigShow,
  onOffConfigSection,
  type ResolvedConfigValues,
} from "./config-sections.ts";
import type { ClusterHost } from "./host-settings.ts";
import { stringSchema } from "../value-schemas.ts";

const LOOPBACK = "127.0.0.1";

/**
 * The client name, shown in `CLIENT LIST`, of the connection that the proxy keeps to each node and Sentinel.
 */
export const PROXY_CLIENT_NAME = "vedette-proxy";

const KEYS = {
  /** Empty by default on plain hosts, where each proxy uses its host's addresses. See `listProxyBindAddresses`. */
  bind: {
    ...defineAddressListKey(
      LOOPBACK,
      "The addresses that the proxy listens on (with hosts: each host's own)",
    ),
    toRows: (addresses: string[], path: string): ConfigKeyValuePair[] => [
      [path, addresses.join(" ") || "each host's own"],
    ],
  },
  writePort: definePortKey(6400, "The port that forwards to the current master"),
  /** The port that forwards to replicas; null if it is off. */
  readPort: definePortOrOffKey(6401, "The port that forwards to replicas that are connected to the master"),
  virtualIp: defineOptionalKey(
    () => stringSchema("an IPv4 address, such as 10.0.0.100", isIpv4),
    "none",
    "With hosts: an unused address in the hosts' network, which keepalived assigns to a host with a working proxy",
  ),
  checkIntervalMs: defineDurationKey(
    "checkInterval",
    "500ms",
    "The interval between health checks of each node and Sentinel",
  ),
};

export type ProxySettings = ResolvedConfigValues<typeof KEYS>;

export const PROXY_SECTION = withOnRowInConfigShow(
  onOffConfigSection(
    defineSection(KEYS),
    "off",
    "A proxy that gives clients without Sentinel support a fixed address for the master; default: off",
  ),
);

/** The part of a `Topology` that holds the proxy settings. */
interface WithProxySettings {
  proxy: ProxySettings | null;
  hosts: readonly ClusterHost[];
  localHost: string | null;
}

/** The process name of the proxy. On plain hosts, it is the prefix of their names, and names their shared certificate. */
export const PROXY_ID = "redis-proxy";

/** Returns whether the ID of an auxiliary service belongs to a proxy. */
export function isProxyServiceId(id: string): boolean {
  return id === PROXY_ID || id.startsWith(`${PROXY_ID}-`);
}

/** Returns the host at which a local client reaches the proxy. */
export function getProxyHost({ bind }: Pick<ProxySettings, "bind">): string {
  return getLocalConnectHost(bind[0] ?? LOOPBACK);
}

/**
 * Returns the addresses that a proxy listens on. A configuration that is rendered on a workstation uses loopback.
 * @param hostName selects the proxy on plain hosts; default: this host's
 */
export function listProxyBindAddresses(
  { proxy, hosts, localHost }: WithProxySettings,
  hostName = localHost,
): string[] {
  if (proxy === null) return [];
  return proxy.bind.length > 0
    ? proxy.bind
    : (hosts.find(({ name }) => name === hostName)?.bind ?? [LOOPBACK]);
}

/**
 * Returns the host at which clients reach a proxy. On plain hosts, this is the host's announced address, unless
 * the proxy listens only on loopback.
 * @param hostName selects the proxy on plain hosts; default: this host's
 */
export function getProxyClientHost(topology: WithProxySettings, hostName = topology.localHost): string {
  const bind = listProxyBindAddresses(topology, hostName);
  const address = topology.hosts.find(({ name }) => name === hostName)?.address;
  return address === undefined || bind.every((entry) => isLoopback(parseBindEntry(entry)))
    ? getLocalConnectHost(findExposedAddress(bind) ?? getProxyHost({ bind }))
    : address;
}

/**
 * Returns a proxy's listening ports, each with its bind addresses and the key that configures it.
 * @param hostName selects the proxy on plain hosts; default: this host's
 */
export function listProxyPorts(
  topology: WithProxySettings,
  hostName = topology.localHost,
): { key: string; port: number; bind: string[] }[] {
  if (topology.proxy === null) return [];
  const { writePort, readPort } = topology.proxy;
  const bind = listProxyBindAddresses(topology, hostName);
  return [
    { key: "proxy.writePort", port: writePort, bind },
    ...(readPort === null ? [] : [{ key: "proxy.readPort", port: readPort, bind }]),
  ];
}

/**
 * Returns the timeout of one proxy health check, in ms.
 *
 * Two consecutive checks must fail, so the proxy gives up on an unreachable master at the same time as the
 * Sentinels. A shorter timeout would disconnect the clients of a busy master while there is no other master
 * to send them to.
 */
export function getProxyCheckTimeoutMs({ downAfterMs }: { downAfterMs: number }): number {
  return Math.max(500, Math.round(downAfterMs / 2));
}

/** The user of the official HAProxy image. */
export const HAPROXY_USER = "99:99";
