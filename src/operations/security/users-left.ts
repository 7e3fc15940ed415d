import { listAllNodes, type NodeId } from "../../topology/model.ts";
import { PROXY_CLIENT_NAME } from "../../topology/proxy.ts";
import type { AclUser } from "../../topology/users.ts";
import { queryNode, type Context } from "../context.ts";
import { resolveAclUserName } from "../actions/passwords.ts";
import { LEGACY_ACCESS_RECORD } from "../../runtimes/old-way.ts";
import { listDesiredAclUsers } from "../actions/new-way/old-way.ts";
import { parseClientList, parseClientInfo, parseKeyValueReply } from "../examine/replies.ts";

/** A connection that was made before the passwords changed places: its next one may still come with the old one. */
export interface OldConnection {
  node: NodeId;
  /** host:port of the client. */
  address: string;
  /** As the client calls itself; empty where it does not. */
  name: string;
  ageSeconds: number;
}

/** Every such connection of `user`, at nodes and Sentinels. */
export async function findOldConnections(
  ctx: Context,
  user: AclUser,
  since: number,
): Promise<OldConnection[]> {
  const name = resolveAclUserName(ctx.topology, user);
  const elapsedSeconds = (ctx.clock.now() - since) / 1000;
  const connectionsByNode = await Promise.all(
    listAllNodes(ctx.topology).map(async (node) =>
      parseUserConnections(node.id, String(await queryNode(ctx, node, "CLIENT", "LIST")), name),
    ),
  );
  return connectionsByNode.flat().filter((connection) => isPossiblyOlderThan(connection, elapsedSeconds));
}

/** Redis takes one whole second from another: one that may have been made before counts as older. */
export function isPossiblyOlderThan({ ageSeconds }: OldConnection, seconds: number): boolean {
  return ageSeconds + 1 > seconds;
}

/**
 * The connections of a user in a CLIENT LIST, without those of whom we tell the new password ourselves: a
 * replica's link (flags S and M), Sentinel's (sentinelSetClientName) and the proxy's.
 */
export function parseUserConnections(node: NodeId, text: string, user: string): OldConnection[] {
  return parseClientList(text).flatMap(
    ({ user: clientUser = "", flags = "", name = "", addr = "", age = "" }) => {
      if (clientUser !== user || /[SM]/.test(flags)) return [];
      if (/^sentinel-[0-9a-f]+-(cmd|pubsub)$/.test(name) || name === PROXY_CLIENT_NAME) return [];
      return [{ node, address: addr, name, ageSeconds: Number(age) }];
    },
  );
}

/** The clients that were turned away under that name within the last `seconds`, asked for when a node has answered: by address. */
export async function findRejectedClients(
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

/** The clients of an ACL LOG that came with a wrong password as that user. */
export function parseAuthFailures(reply: unknown, user: string, seconds: number): string[] {
  if (!Array.isArray(reply)) return [];
  return reply.map(parseKeyValueReply).flatMap((fields): string[] => {
    const isAuthFailure = fields.get("reason") === "auth" && fields.get("username") === user;
    if (!isAuthFailure || Number(fields.get("age-seconds")) > seconds) return [];
    return [parseClientInfo(fields.get("client-info") ?? "")["addr"] ?? "somebody"];
  });
}

/** The clients connected as a user that comes in only because the old way is still open, as `HOST (NAME) at NODE`. */
export async function listLegacyUserClients(ctx: Context): Promise<string[]> {
  const legacyAccess = await ctx.runtime.store.read(LEGACY_ACCESS_RECORD);
  if (legacyAccess === null) return [];
  const elapsedSeconds = (ctx.clock.now() - legacyAccess.since) / 1000;
  const connectionsByNode = await Promise.all(
    listAllNodes(ctx.topology).map(async (node) => {
      const names = legacyAccess.users[node.kind].flatMap(([name]) => name ?? []);
      if (names.length === 0) return [];
      const currentUsers = await listDesiredAclUsers(ctx, node.kind);
      const clientList = await queryNode(ctx, node, "CLIENT", "LIST").catch(() => "");
      return names.flatMap((name) => {
        // With a password of its own in the new way, too, only who came before the change comes in the old one for certain.
        const isStillEnabled = currentUsers.some((rules) => rules[0] === name && rules.includes("on"));
        return parseUserConnections(node.id, String(clientList), name).filter(
          (connection) => !isStillEnabled || isPossiblyOlderThan(connection, elapsedSeconds),
        );
      });
    }),
  );
  return connectionsByNode.flat().map(({ node, address, name }) => {
    const host = address.replace(/:\d+$/, "");
    return `${host}${name === "" ? "" : ` (${name})`} at ${node}`;
  });
}
