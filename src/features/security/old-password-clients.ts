import { listAllNodes, type NodeId } from "../../config/topology.ts";
import { isInternalClientName, isSentinelClientName } from "../../config/client-names.ts";
import type { AclUser } from "../../config/acl-users.ts";
import { queryNode, type Context } from "../../engine/context.ts";
import { resolveAclUserName } from "./password-steps.ts";
import {
  NO_COMMAND,
  parseClientList,
  parseClientInfo,
  parseKeyValueReply,
} from "../../engine/parse-diagnostics.ts";

/**
 * A connection that was opened before the password change. Its client may still use the old password when it
 * reconnects.
 */
export interface PreRotationConnection {
  node: NodeId;
  /** The client's address, as `host:port`. */
  address: string;
  /** The name set with `CLIENT SETNAME`; empty if there is none. */
  name: string;
  ageSeconds: number;
}

/**
 * Returns the connections of `user`, on all nodes and Sentinels, that may have been opened before `since`
 * (wall-clock ms).
 */
export async function findPreRotationConnections(
  ctx: Context,
  user: AclUser,
  since: number,
): Promise<PreRotationConnection[]> {
  const name = resolveAclUserName(ctx.topology, user);
  const elapsedSeconds = (ctx.clock.now() - since) / 1000;
  const connectionsByNode = await Promise.all(
    listAllNodes(ctx.topology).map(async (node) =>
      parseUserConnections(node.id, String(await queryNode(ctx, node, "CLIENT", "LIST")), name),
    ),
  );
  return connectionsByNode
    .flat()
    .filter((connection) => isConnectionPossiblyOlderThan(connection, elapsedSeconds));
}

/**
 * Returns true if the connection may be older than `seconds`. Redis computes the age from timestamps in full
 * seconds, so a borderline connection counts as older.
 */
export function isConnectionPossiblyOlderThan(
  { ageSeconds }: PreRotationConnection,
  seconds: number,
): boolean {
  return ageSeconds + 1 > seconds;
}

/**
 * Returns the connections of `user` in a `CLIENT LIST` reply. For the shared user `default`, omits those whose password
 * Vedette updates itself: replication links (flags S and M), Sentinels, the proxy and the nodes' scripts. A client can
 * imitate those, so the revocation closes them too.
 */
export function parseUserConnections(node: NodeId, text: string, user: string): PreRotationConnection[] {
  return parseClientList(text).flatMap(
    ({ user: clientUser = "", flags = "", name = "", addr = "", age = "", cmd }) => {
      const isInternal = /[SM]/.test(flags) || isSentinelClientName(name) || isInternalClientName(name);
      if (clientUser !== user || cmd === NO_COMMAND || (user === "default" && isInternal)) return [];
      return [{ node, address: addr, name, ageSeconds: Number(age) }];
    },
  );
}

/**
 * Returns the addresses of the clients that recently failed to authenticate as `user`, according to
 * `ACL LOG`.
 * @param getMaxAgeSeconds returns how far to look back, in seconds; called after each node has replied
 */
export async function findClientsWithAuthFailures(
  ctx: Context,
  user: AclUser,
  getMaxAgeSeconds: () => number,
): Promise<string[]> {
  const name = resolveAclUserName(ctx.topology, user);
  const addressesByNode = await Promise.all(
    listAllNodes(ctx.topology).map(async (node) =>
      parseAuthFailures(await queryNode(ctx, node, "ACL", "LOG"), name, getMaxAgeSeconds()),
    ),
  );
  return [...new Set(addressesByNode.flat())];
}

/**
 * Returns the client addresses in an `ACL LOG` reply that failed to authenticate as `user` within the last
 * `seconds`.
 */
export function parseAuthFailures(reply: unknown, user: string, seconds: number): string[] {
  if (!Array.isArray(reply)) return [];
  return reply.map(parseKeyValueReply).flatMap((fields): string[] => {
    const isAuthFailure = fields.get("reason") === "auth" && fields.get("username") === user;
    if (!isAuthFailure || Number(fields.get("age-seconds")) > seconds) return [];
    return [parseClientInfo(fields.get("client-info") ?? "")["addr"] ?? "an unknown client"];
  });
}
