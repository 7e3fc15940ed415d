import type { AccessDiagnostics, NodeAuthExposure } from "../../../../cluster/diagnostic-data.ts";
import type { Snapshot } from "../../../../cluster/snapshot.ts";
import { NO_CREDENTIALS } from "../../../../redis/access.ts";
import { withConnection } from "../../../../redis/connection.ts";
import { RedisError } from "../../../../redis/redis-error.ts";
import { listAllNodes, type ClusterNode } from "../../../../config/topology.ts";
import { getProxyHost } from "../../../../config/settings/proxy-settings.ts";
import { SLOW_QUERY_TIMEOUT_MS, withNodeConnection, type Context } from "../../../../engine/context.ts";
import { parseInfoMetrics } from "../../../../engine/parse-diagnostics.ts";

/**
 * Queries every node, every Sentinel and the proxy for the access that they currently allow. Omits nodes that
 * do not reply.
 */
export async function collectAccessDiagnostics(ctx: Context, snapshot: Snapshot): Promise<AccessDiagnostics> {
  const [nodes, proxyAcceptsPlaintext] = await Promise.all([
    Promise.all(listAllNodes(ctx.topology).map((node) => queryNodeAccess(ctx, node).catch(() => null))),
    probeProxyPlaintext(ctx, snapshot),
  ]);
  return { nodes: nodes.filter((each) => each !== null), proxyAcceptsPlaintext };
}

async function queryNodeAccess(ctx: Context, node: ClusterNode): Promise<NodeAuthExposure | null> {
  const [acl, info] = await withNodeConnection(
    ctx,
    node,
    (redis) =>
      redis.callPipelined([
        ["ACL", "LIST"],
        ["INFO", "server"],
      ]),
    SLOW_QUERY_TIMEOUT_MS,
  );
  if (!Array.isArray(acl) || typeof info !== "string") return null;
  const enabledUsers = acl
    .map((line) => String(line).split(" ").slice(1))
    .filter(([, ...rules]) => rules.includes("on"))
    .map(([name = "", ...rules]) => ({ name, needsPassword: !rules.includes("nopass") }));
  // `tcp_port` is the plaintext port if one is open, otherwise the TLS port. Sentinel has no CONFIG GET.
  const acceptsPlaintext = ctx.access.tls === null || parseInfoMetrics(info)["tcp_port"] !== node.port;
  return { node: node.id, enabledUsers, acceptsPlaintext };
}

/**
 * Sends a plaintext PING to the proxy. Any Redis reply, including NOAUTH, means that the proxy forwarded it.
 */
async function probeProxyPlaintext({ topology: { proxy } }: Context, snapshot: Snapshot): Promise<boolean> {
  if (proxy === null || !snapshot.auxServices.some(({ kind, pid }) => kind === "proxy" && pid !== null))
    return false;
  const options = {
    ...NO_CREDENTIALS,
    host: getProxyHost(proxy),
    port: proxy.writePort,
    timeoutMs: SLOW_QUERY_TIMEOUT_MS,
  };
  try {
    await withConnection(options, (redis) => redis.call("PING"));
    return true;
  } catch (error) {
    return error instanceof RedisError && (error.kind === "auth" || error.kind === "reply");
  }
}
