import { isSentinelClientName } from "../../config/client-names.ts";
import type { ClusterNode } from "../../config/topology.ts";
import { queryNode, withNodeConnection, type Context } from "../context.ts";
import { parseClientList } from "../parse-diagnostics.ts";

/**
 * Closed clients reconnect at once. A TLS handshake can take a server 10 ms, so thousands together would make the
 * Sentinels declare it down. These values allow 80 per second.
 */
const TLS_BATCH = { size: 20, pauseMs: 250 };
const PLAINTEXT_BATCH = { size: 500, pauseMs: 0 };

/**
 * Closes the connections of a user that may have many clients. Redis keeps a connection open after its password is
 * removed, and does not record which password it has used, so this closes them all.
 *
 * @param keepsReplicas leaves the replication links open
 * @returns the client IDs of the links that are left open
 */
export async function closeUserConnections(
  ctx: Context,
  node: ClusterNode,
  user: string,
  { keepsReplicas }: { keepsReplicas: boolean },
): Promise<string[]> {
  const list = await queryNode(ctx, node, "CLIENT", "LIST").catch(() => null);
  if (list === null) {
    // A client can make the list too large with its name, which must not keep it connected.
    await queryNode(ctx, node, "CLIENT", "KILL", "USER", user);
    return [];
  }
  // The flag M marks the server's own link to its master, and S a replica.
  const clients = parseClientList(list).filter(
    ({ user: name, flags = "" }) => name === user && !flags.includes("M"),
  );
  const isKept = ({ flags = "" }: Record<string, string>) => keepsReplicas && flags.includes("S");
  // A Sentinel reconnects at most once per second, so its two connections must close together.
  const ids = clients
    .filter((client) => !isKept(client))
    .toSorted((a, b) => Number(isSentinelClientName(b["name"])) - Number(isSentinelClientName(a["name"])))
    .map(({ id = "" }) => id);
  const { size, pauseMs } = ctx.topology.security.tls === null ? PLAINTEXT_BATCH : TLS_BATCH;
  await withNodeConnection(ctx, node, async (redis) => {
    for (let offset = 0; offset < ids.length; offset += size) {
      if (offset > 0) await ctx.clock.sleep(pauseMs);
      const batch = ids.slice(offset, offset + size);
      const replies = await redis.callPipelined(batch.map((id) => ["CLIENT", "KILL", "ID", id] as const));
      for (const reply of replies) if (reply instanceof Error) throw reply;
    }
  });
  return clients.filter(isKept).map(({ id = "" }) => id);
}

/** How long a new connection may take to authenticate, in ms. */
const AUTH_GRACE_MS = 2_000;

/**
 * Closes the sessions of the disabled user `default`, which an administrator can open by enabling it briefly. On a data node,
 * it keeps all permissions (docs/decisions/default-user-permissions.md). Every connection has that user until it
 * authenticates, so this spares those that do.
 */
export async function closeDefaultUserSessions(ctx: Context, node: ClusterNode): Promise<void> {
  await withNodeConnection(ctx, node, async (redis) => {
    const ids = parseClientList(await redis.call("CLIENT", "LIST"))
      .filter(({ user, flags = "" }) => user === "default" && !flags.includes("M"))
      .map(({ id = "" }) => id);
    if (ids.length === 0) return;
    await ctx.clock.sleep(AUTH_GRACE_MS);
    for (const id of ids) await redis.call("CLIENT", "KILL", "ID", id, "USER", "default");
  }).catch(() => queryNode(ctx, node, "CLIENT", "KILL", "USER", "default"));
}

/**
 * Returns the ways to authenticate as a user, from its `ACL GETUSER` reply: its password hashes, or `nopass`. A
 * user that is disabled or does not exist has none.
 */
export function listUserLogins(reply: unknown): string[] {
  const getList = (name: string) => {
    const value: unknown = Array.isArray(reply) ? reply[reply.indexOf(name) + 1] : null;
    return Array.isArray(value) ? value.map(String) : [];
  };
  const flags = getList("flags");
  if (!flags.includes("on")) return [];
  return flags.includes("nopass") ? ["nopass"] : getList("passwords");
}
