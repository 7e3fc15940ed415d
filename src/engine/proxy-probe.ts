import { queryInfo, withConnection } from "../redis/connection.ts";
import { getReplicationInfo, getServerInfo } from "../redis/info.ts";
import { getProxyHost, listProxyBindAddresses } from "../config/settings/proxy-settings.ts";
import type { Context } from "./context.ts";

const PROXY_QUERY_TIMEOUT_MS = 1_000;

/**
 * Returns the proxy address at which a client on this host reaches the master without Sentinel, or null if
 * the cluster has no proxy.
 */
export function getProxyWriteAddress({ topology }: Context): { host: string; port: number } | null {
  if (topology.proxy === null) return null;
  return { host: getProxyHost({ bind: listProxyBindAddresses(topology) }), port: topology.proxy.writePort };
}

/** Returns true if the proxy's write port routes to a node that reports the master role. */
export async function isProxyRoutingToMaster(ctx: Context): Promise<boolean> {
  return (await identifyProxyBackend(ctx))?.role === "master";
}

/** Returns the run ID and role of the server behind the proxy's write port, or null if no server replies. */
export async function identifyProxyBackend(
  ctx: Context,
): Promise<{ runId: string | null; role: "master" | "replica" | null } | null> {
  const address = getProxyWriteAddress(ctx);
  if (address === null) return null;
  try {
    const info = await withConnection(
      { ...address, ...ctx.access, timeoutMs: PROXY_QUERY_TIMEOUT_MS },
      queryInfo,
    );
    return { runId: getServerInfo(info).runId, role: getReplicationInfo(info).role };
  } catch {
    return null;
  }
}
