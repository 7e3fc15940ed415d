import { askInfo, withConnection } from "../../redis/client.ts";
import { replicationInfo, serverInfo } from "../../redis/info.ts";
import { proxyHost } from "../../topology/proxy.ts";
import type { Context } from "../context.ts";

const ASK_MS = 1_000;

/** Where a client of this machine finds the master without asking a Sentinel; null in a cluster without a proxy. */
export function writeAddress({ topology: { proxy } }: Context): { host: string; port: number } | null {
  return proxy === null ? null : { host: proxyHost(proxy), port: proxy.writePort };
}

/** Whether the proxy's write port leads to a node that says it is master. */
export async function leadsToMaster(ctx: Context): Promise<boolean> {
  return (await behindProxy(ctx))?.role === "master";
}

/** The server that answers at the proxy's write port; null while none does. */
export async function behindProxy(
  ctx: Context,
): Promise<{ runId: string | null; role: "master" | "replica" | null } | null> {
  const address = writeAddress(ctx);
  if (address === null) return null;
  try {
    const said = await withConnection({ ...address, ...ctx.access, deadlineMs: ASK_MS }, askInfo);
    return { runId: serverInfo(said).runId, role: replicationInfo(said).role };
  } catch {
    return null;
  }
}
