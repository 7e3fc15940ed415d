import { getProxyClientHost } from "../../config/settings/proxy-settings.ts";
import { findNode, isOnLocalHost, type ServerEndpoint, type Topology } from "../../config/topology.ts";
import type { RedisError } from "../../redis/redis-error.ts";
import { formatList } from "../cluster-view.ts";
import { classifyQueryFailure, isAtMaxClients } from "../advice/failure-cause.ts";
import type { Address, AuxServiceStatus, Snapshot } from "../snapshot.ts";

/** The ways in which clients reach the master. The values are a stable interface: they are labels of a metric. */
export const ENDPOINT_KINDS = ["master", "sentinel", "proxy", "virtual-ip", "service"] as const;
export type EndpointKind = (typeof ENDPOINT_KINDS)[number];

export const ENDPOINT_FAILURE_CAUSES = ["maxclients", "unreachable"] as const;

/** Completes "NO WRITES ...". */
const ENDPOINT_PHRASES: Record<EndpointKind, string> = {
  master: "on new connections",
  sentinel: "for new Sentinel clients",
  proxy: "through the proxy",
  "virtual-ip": "through the virtual IP",
  service: "through the master Service",
};

/** Whether clients can use one address while the master accepts writes. */
export interface EndpointAvailability {
  kind: EndpointKind;
  /** `HOST:PORT`. */
  address: string;
  /** Null if unknown. */
  ok: boolean | null;
  /** Null unless `ok` is false. */
  cause: (typeof ENDPOINT_FAILURE_CAUSES)[number] | null;
  /** Why the answer is no or unknown. */
  reason: string | null;
}

/** An address to probe. */
export interface ClientEndpoint extends ServerEndpoint {
  kind: EndpointKind;
  /** Set unless one of the cluster's processes is known to listen there. The address must then not receive a password. */
  skip?: { isDown: boolean; reason: string };
}

/** Lists the addresses at which clients look for the node `masterId`. A client needs only one of the Sentinels. */
export function listClientEndpoints(
  topology: Topology,
  snapshot: Snapshot,
  masterId: string,
): ClientEndpoint[] {
  const sentinels = snapshot.sentinels.filter((each) => each.up || isAtMaxClients(each));
  const servers = [masterId, ...sentinels.map(({ node }) => node)].flatMap(
    (id) => findNode(topology, id) ?? [],
  );
  return [
    ...servers.map(({ kind, host, port, connectAddress }): ClientEndpoint => {
      return { kind: kind === "redis" ? "master" : kind, host, port, connectAddress };
    }),
    ...listProxyEndpoints(topology, snapshot),
    ...(topology.masterService === undefined ? [] : [createEndpoint("service", topology.masterService)]),
  ];
}

/** Omits the proxies of hosts that do not reply. With a virtual IP, one proxy is enough. */
function listProxyEndpoints(topology: Topology, { auxServices }: Snapshot): ClientEndpoint[] {
  if (topology.proxy === null) return [];
  const { virtualIp, writePort: port } = topology.proxy;
  const proxies = auxServices.filter(({ kind }) => kind === "proxy");
  const isListening = ({ pid, url }: AuxServiceStatus, host = "") =>
    pid !== null && url.replaceAll(/[[\]]/g, "").endsWith(`${host}:${port}`);
  if (virtualIp !== null) {
    const endpoint = createEndpoint("virtual-ip", { host: virtualIp, port });
    if (proxies.some((each) => isListening(each) && each.hasVirtualIp === true)) return [endpoint];
    const skip = proxies.some(({ state }) => state === "unknown")
      ? { isDown: false, reason: "no reachable host has this address" }
      : { isDown: true, reason: "no running proxy has this address" };
    return [{ ...endpoint, skip }];
  }
  return proxies.flatMap((service) => {
    const host = findReachableProxyHost(topology, service);
    if (host === null || service.state === "unknown") return [];
    const endpoint = createEndpoint("proxy", { host, port });
    return isListening(service, host)
      ? endpoint
      : { ...endpoint, skip: { isDown: true, reason: "the proxy is not running there" } };
  });
}

/** Returns the host at which this host reaches a proxy, or null if it listens only on another host's loopback. */
export function findReachableProxyHost(topology: Topology, proxy: AuxServiceStatus): string | null {
  const host = getProxyClientHost(topology, proxy.hostName);
  return isOnLocalHost(topology, proxy) || topology.hosts.some(({ address }) => address === host)
    ? host
    : null;
}

function createEndpoint(kind: EndpointKind, address: Address): ClientEndpoint {
  return { kind, ...address, connectAddress: address };
}

/**
 * Converts the result of a probe to an answer. It is unknown if the error may concern only Vedette.
 * @param error null if the probe succeeded or was not sent
 */
export function evaluateEndpoint(
  { kind, host, port, skip }: ClientEndpoint,
  error: RedisError | null,
  isObserverStarved: boolean,
): EndpointAvailability {
  const address = `${host}:${port}`;
  const answer = (cause: EndpointAvailability["cause"], detail: string) => ({
    kind,
    address,
    ok: cause === null ? null : false,
    cause,
    reason: `writes ${ENDPOINT_PHRASES[kind]} (${address}) ${cause === null ? "were not checked" : "fail"}: ${detail}`,
  });
  if (skip !== undefined) return answer(skip.isDown ? "unreachable" : null, skip.reason);
  if (error === null) return { kind, address, ok: true, cause: null, reason: null };
  // A proxy without a master also closes a connection before the TLS handshake.
  if (error.detail === "max-clients" && (kind === "master" || kind === "sentinel"))
    return answer("maxclients", "the server has reached maxclients");
  if (error.reply === "READONLY") return answer("unreachable", "the address leads to a replica");
  if (error.reply === "NOREPLICAS" || error.detail === "certificate-expired")
    return answer("unreachable", error.message);
  switch (classifyQueryFailure(error)) {
    case "timeout":
      return isObserverStarved ? answer(null, "this host is overloaded") : answer("unreachable", "no reply");
    case "rejected":
      return answer("unreachable", "the connection was refused or closed");
    case "network":
      return answer("unreachable", error.message);
    case "inconclusive":
      return answer(null, error.message);
  }
}

/** Returns false if an endpoint fails, null if one is unknown or none was probed, and true otherwise. */
export function areEndpointsAvailable(endpoints: readonly EndpointAvailability[] = []): boolean | null {
  if (endpoints.some(({ ok }) => ok === false)) return false;
  return endpoints.length > 0 && endpoints.every(({ ok }) => ok) ? true : null;
}

/** Returns a label such as `NO WRITES through the proxy`, or null if no endpoint is known to fail. */
export function formatEndpointOutage(endpoints: readonly EndpointAvailability[] = []): string | null {
  const phrases = endpoints.filter(({ ok }) => ok === false).map(({ kind }) => ENDPOINT_PHRASES[kind]);
  return phrases.length === 0 ? null : `NO WRITES ${formatList([...new Set(phrases)])}`;
}

/** Returns the reason for each endpoint that fails or is unknown. */
export function listEndpointProblems(endpoints: readonly EndpointAvailability[] = []): string[] {
  return endpoints.flatMap(({ reason }) => reason ?? []);
}
