import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { isSentinelClientName } from "../../config/client-names.ts";
import type { ClusterNode } from "../../config/topology.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { withNodeConnection, type Context } from "../context.ts";
import { parseClientList } from "../parse-diagnostics.ts";

/**
 * Closed clients reconnect at once. A TLS handshake can take a server 10 ms, so thousands together would make the
 * Sentinels declare it down. These values allow 80 per second.
 */
const TLS_BATCH = { size: 20, pauseMs: 250 };
const PLAINTEXT_BATCH = { size: 500, pauseMs: 0 };

/** The timeout of each command, in ms. The server is busy with the clients that reconnect. */
const COMMAND_TIMEOUT_MS = 30_000;

/**
 * Closes the connections of a user that may have many clients. Redis keeps a connection open after its password is
 * removed, and does not record which password it has used, so this closes them all.
 *
 * @param keepsReplicas leaves the replication links open
 * @returns the client IDs of the links that are left open
 * @throws {RedisError} if the server does not reply; some connections may still be open
 */
export async function closeUserConnections(
  ctx: Context,
  node: ClusterNode,
  user: string,
  { keepsReplicas }: { keepsReplicas: boolean },
): Promise<string[]> {
  const clients = await listOrCloseConnections(ctx, node, user);
  const isKept = ({ flags = "" }: Record<string, string>) => keepsReplicas && flags.includes("S");
  // A Sentinel reconnects at most once per second, so its two connections must close together.
  const ids = clients
    .filter((client) => !isKept(client))
    .toSorted((a, b) => Number(isSentinelClientName(b["name"])) - Number(isSentinelClientName(a["name"])))
    .map(({ id = "" }) => id);
  const { size, pauseMs } = ctx.topology.security.tls === null ? PLAINTEXT_BATCH : TLS_BATCH;
  await withLongTimeout(ctx, node, async (redis) => {
    for (let offset = 0; offset < ids.length; offset += size) {
      if (offset > 0) await ctx.clock.sleep(pauseMs);
      const batch = ids.slice(offset, offset + size);
      const replies = await redis.callPipelined(batch.map((id) => ["CLIENT", "KILL", "ID", id] as const));
      for (const reply of replies) if (reply instanceof Error) throw reply;
    }
  });
  return clients.filter(isKept).map(({ id = "" }) => id);
}

/**
 * Lists a user's connections. A client can make the reply exceed its size limit with a long name, which must not keep it
 * connected. This function then closes them all at once, and returns none. A timeout is an error instead, because that
 * would add to the server's overload.
 */
async function listOrCloseConnections(
  ctx: Context,
  node: ClusterNode,
  user: string,
): Promise<Record<string, string>[]> {
  try {
    const list = await withLongTimeout(ctx, node, (redis) => redis.call("CLIENT", "LIST"));
    // The flag M marks the server's own link to its master, and S a replica.
    return parseClientList(list).filter(
      ({ user: name, flags = "" }) => name === user && !flags.includes("M"),
    );
  } catch (error) {
    if (error instanceof RedisError && error.kind === "timeout") throw error;
    await withLongTimeout(ctx, node, (redis) => redis.call("CLIENT", "KILL", "USER", user));
    return [];
  }
}

function withLongTimeout<T>(
  ctx: Context,
  node: ClusterNode,
  use: (redis: RedisConnection) => Promise<T>,
): Promise<T> {
  return withNodeConnection(ctx, node, use, stretchTimeout(COMMAND_TIMEOUT_MS));
}

/** How long a new connection may take to authenticate, in ms. */
const AUTH_GRACE_MS = 2_000;

/**
 * Closes the sessions of the disabled user `default`, which an administrator can open by enabling it briefly. On a data node,
 * it keeps all permissions (docs/decisions/default-user-permissions.md). Every connection has that user until it
 * authenticates, so this spares those that do.
 */
export async function closeDefaultUserSessions(ctx: Context, node: ClusterNode): Promise<void> {
  const clients = await listOrCloseConnections(ctx, node, "default");
  if (clients.length === 0) return;
  await ctx.clock.sleep(AUTH_GRACE_MS);
  await withLongTimeout(ctx, node, async (redis) => {
    for (const { id = "" } of clients) await redis.call("CLIENT", "KILL", "ID", id, "USER", "default");
  });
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
