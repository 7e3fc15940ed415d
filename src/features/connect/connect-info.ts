import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
  type Address,
  type ClientConnectionConfig,
  type ClientAddresses,
} from "./snippets/client-config.ts";
import { findNodeByAddress, type Topology } from "../../config/topology.ts";
import { getProxyClientHost } from "../../config/settings/proxy-settings.ts";
import { CLIENT_SNIPPETS } from "./snippets/client-snippets.ts";
import {
  probeAdvertisedAddresses,
  getRequiredNatMap,
  type AdvertisedAddressReport,
} from "./advertised-addresses.ts";
import type { Context } from "../../engine/context.ts";

export interface ConnectInfo {
  cluster: ClientConnectionConfig;
  /** Number of Sentinels that replied. If it is 0, the addresses come from the topology only. */
  reachableSentinels: number;
  /**
   * Advertised data node addresses that cannot be reached from this host, directly or through a fallback
   * address.
   */
  unreachable: string[];
  /**
   * The proxy addresses for clients without Sentinel support, or null if there is no proxy. On plain hosts, these
   * are at the virtual IP or else at the first host, and `hosts` lists the proxy of each host.
   */
  proxy:
    | (ProxyAddresses & { virtualIp?: string | null; hosts?: (ProxyAddresses & { name: string })[] })
    | null;
}

interface ProxyAddresses {
  write: Address;
  read: Address | null;
}

/**
 * Returns the connection details for a client on this host, based on the addresses that the Sentinels
 * currently advertise.
 */
export async function fetchConnectInfo(ctx: Context): Promise<ConnectInfo> {
  const report = await probeAdvertisedAddresses(ctx);
  const addresses = resolveClientAddresses(ctx.topology, report);
  return {
    cluster: buildClientConnectionConfig(ctx.topology, addresses, listSuppliedCertificateHosts(ctx)),
    reachableSentinels: report.sentinels.filter(({ error }) => error === null).length,
    unreachable: report.addresses
      .filter(
        ({ error, fallbackAddress, role }) =>
          error !== null && fallbackAddress === null && role !== "sentinel",
      )
      .map(({ host, port }) => `${host}:${port}`),
    proxy: getProxyAddresses(ctx.topology),
  };
}

function listSuppliedCertificateHosts({ topology, runtime }: Context): string[] {
  if (topology.security.tls?.providedFiles == null) return [];
  return runtime.certificates.read()?.find(({ owner }) => owner !== "ca")?.hosts ?? [];
}

function getProxyAddresses(topology: Topology): ConnectInfo["proxy"] {
  if (topology.proxy === null) return null;
  const { writePort, readPort, virtualIp } = topology.proxy;
  const getAddresses = (host: string): ProxyAddresses => ({
    write: { host, port: writePort },
    read: readPort === null ? null : { host, port: readPort },
  });
  const hosts = topology.hosts.map(({ name }) => ({
    name,
    ...getAddresses(getProxyClientHost(topology, name)),
  }));
  if (hosts[0] === undefined) return getAddresses(getProxyClientHost(topology));
  return { ...getAddresses(virtualIp ?? hosts[0].write.host), virtualIp, hosts };
}

/**
 * Determines the Sentinel addresses, the master address and the NAT mappings that a client on this host must
 * use, based on the probe results.
 */
export function resolveClientAddresses(topology: Topology, report: AdvertisedAddressReport): ClientAddresses {
  const defaults = getInitialClientAddresses(topology);
  if (report.sentinels.every(({ error }) => error !== null)) return { ...defaults, master: null };
  const needsNat = getRequiredNatMap(topology, report) !== null;
  const advertisedMaster = report.addresses
    .filter(({ role }) => role === "master")
    .toSorted((a, b) => b.advertisedBy.length - a.advertisedBy.length)[0];
  // Never direct a client to a server outside the topology, even a master: the client would send it the
  // password.
  const node = advertisedMaster && findNodeByAddress(topology, advertisedMaster.host, advertisedMaster.port);
  const directAddress = node &&
    advertisedMaster && { host: advertisedMaster.host, port: advertisedMaster.port };
  return {
    sentinels: defaults.sentinels,
    master: (needsNat ? node?.connectAddress : directAddress) ?? null,
    nat: needsNat ? defaults.nat : [],
  };
}

/** Returns the output of `vedette connect-info --json`, as specified in docs/reference/json-output.md. */
export function toConnectInfoJson(
  info: ConnectInfo,
  selectedClient: (typeof CLIENT_SNIPPETS)[number] | null,
) {
  const { name, sentinels, master, nat, auth, tls, timeouts } = info.cluster;
  return {
    schema: 1,
    cluster: name,
    reachableSentinels: info.reachableSentinels,
    unreachable: info.unreachable,
    sentinels,
    master,
    nat,
    auth,
    tls,
    timeouts,
    proxy: info.proxy,
    clients: (selectedClient === null ? CLIENT_SNIPPETS : [selectedClient]).map((client) => ({
      name: client.name,
      description: client.description,
      language: client.language,
      code: client.render(info.cluster),
    })),
  };
}
