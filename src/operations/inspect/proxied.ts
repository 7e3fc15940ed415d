import { queryInfo, withConnection } from "../../redis/client.ts";
import { getReplicationInfo, getServerInfo } from "../../redis/info.ts";
import { getProxyHost } from "../../topology/proxy.ts";
import type { Context } from "../context.ts";

const PROXY_QUERY_TIMEOUT_MS = 1_000;

/** Where a client of this machine finds the master without asking a Sentinel; null in a cluster without a proxy. */
export function getProxyWriteAddress({
  topology: { proxy },
}: Context): { host: string; port: number } | null {
  return proxy === null ? null : { host: getProxyHost(proxy), port: proxy.writePort };
}

/** Whether the proxy's write port leads to a node that says it is master. */
export async function isProxyRoutingToMaster(ctx: Context): Promise<boolean> {
  return (await identifyProxyBackend(ctx))?.role === "master";
}

/** The server that answers at the proxy's write port; null while none does. */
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
