import { findReachableProxyHost } from "../cluster/availability/endpoint-availability.ts";
import { queryInfo, withConnection } from "../redis/connection.ts";
import { getReplicationInfo, getServerInfo } from "../redis/info.ts";
import type { Address } from "../cluster/snapshot.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import { getProxyClientHost, HAPROXY_USER } from "../config/settings/proxy-settings.ts";
import { usesBridgeNetwork } from "../config/topology.ts";
import { inspectAuxServices } from "../runtimes/interface/aux-service-host.ts";
import type { Context, ObservingContext } from "./context.ts";

const PROXY_QUERY_TIMEOUT_MS = 1_000;

/**
 * Returns the proxy address at which a client on this host reaches the master without Sentinel, or null if
 * the cluster has no proxy. This is the virtual IP if there is one.
 */
export function getProxyWriteAddress({ topology }: Context): Address | null {
  const { proxy } = topology;
  return proxy === null
    ? null
    : { host: proxy.virtualIp ?? getProxyClientHost(topology), port: proxy.writePort };
}

/** Returns the write address of each running proxy that this host can connect to. */
export async function listRunningProxyAddresses({ topology, runtime }: Context): Promise<Address[]> {
  if (topology.proxy === null) return [];
  const port = topology.proxy.writePort;
  return (await inspectAuxServices(runtime.auxServices)).flatMap((service) => {
    if (service.kind !== "proxy" || service.pid === null) return [];
    const host = findReachableProxyHost(topology, service);
    return host === null ? [] : [{ host, port }];
  });
}

/** Returns true if the proxy's write port routes to a node that reports the master role. */
export async function isProxyRoutingToMaster(ctx: Context): Promise<boolean> {
  const address = getProxyWriteAddress(ctx);
  return address !== null && (await identifyProxyBackend(ctx, address))?.role === "master";
}

/** Returns the run ID and role of the server behind a proxy's write port, or null if no server replies. */
export async function identifyProxyBackend(
  ctx: Context,
  address: Address,
): Promise<{ runId: string | null; role: "master" | "replica" | null } | null> {
  try {
    const info = await withConnection(
      { ...address, ...trustProxyUser(ctx).access, timeoutMs: PROXY_QUERY_TIMEOUT_MS },
      queryInfo,
    );
    return { runId: getServerInfo(info).runId, role: getReplicationInfo(info).role };
  } catch {
    return null;
  }
}

/** Returns a context for connections to the proxy. On Docker's host network, it listens as its container's user. */
export function trustProxyUser(ctx: ObservingContext): ObservingContext {
  const { topology, access } = ctx;
  const isOnHostNetwork = RUNTIME_TRAITS[topology.runtime].usesDockerNetwork && !usesBridgeNetwork(topology);
  if (!isOnHostNetwork || access.trustedUids === undefined) return ctx;
  return { ...ctx, access: { ...access, trustedUids: [...access.trustedUids, parseInt(HAPROXY_USER, 10)] } };
}
