import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
  type ClientConnectionConfig,
  type ClientAddresses,
} from "./snippets/client-config.ts";
import type { Address } from "../../cluster/snapshot.ts";
import type { JsonHeader } from "../../base/json-header.ts";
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
  /** The number of Sentinels that replied. If it is 0, the addresses come from the configuration. */
  reachableSentinels: number;
  /** The announced node addresses (`host:port`) that this host cannot reach, directly or through a fallback address. */
  unreachable: string[];
  /**
   * Null without a proxy. On Linux hosts, the addresses are at `virtualIp`, or at the first host if that is null, and
   * `hosts` lists the proxy of each host.
   *
   * The proxy is for clients without Sentinel support.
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

/** The output of `vedette connect-info --json`. */
export interface ConnectInfoJson
  extends JsonHeader, Omit<ConnectInfo, "cluster">, Omit<ClientConnectionConfig, "name"> {
  clients: {
    /** The client's name for `--client`, which limits the array to that client. */
    name: string;
    /** The client's language and versions. */
    description: string;
    /** The language of `code`. */
    language: string;
    /** Example code, which contains no secrets. */
    code: string;
  }[];
}

/** Returns the output of `vedette connect-info --json`. */
export function toConnectInfoJson(
  info: ConnectInfo,
  selectedClient: (typeof CLIENT_SNIPPETS)[number] | null,
): ConnectInfoJson {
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
