import { allNodes, type NodeId } from "../../topology/model.ts";
import { PROXY_CLIENT } from "../../topology/proxy.ts";
import type { User } from "../../topology/users.ts";
import { askNode, type Context } from "../context.ts";
import { nameOf } from "../actions/passwords.ts";
import { OLD_WAY } from "../../runtimes/old-way.ts";
import { usersNow } from "../actions/new-way/old-way.ts";
import { clientsIn, clientIn, pairs } from "../examine/replies.ts";

/** A connection that was made before the passwords changed places: its next one may still come with the old one. */
export interface UserLeft {
  node: NodeId;
  /** host:port of the client. */
  from: string;
  /** As the client calls itself; empty where it does not. */
  name: string;
  ageSeconds: number;
}

/** Every such connection of `user`, at nodes and Sentinels. */
export async function usersLeft(ctx: Context, user: User, since: number): Promise<UserLeft[]> {
  const name = nameOf(ctx.topology, user);
  const age = (ctx.clock.now() - since) / 1000;
  const found = await Promise.all(
    allNodes(ctx.topology).map(async (node) =>
      parseClients(node.id, String(await askNode(ctx, node, "CLIENT", "LIST")), name),
    ),
  );
  return found.flat().filter((each) => mayBeOlder(each, age));
}

/** Redis takes one whole second from another: one that may have been made before counts as older. */
export function mayBeOlder({ ageSeconds }: UserLeft, seconds: number): boolean {
  return ageSeconds + 1 > seconds;
}

/**
 * The connections of a user in a CLIENT LIST, without those of whom we tell the new password ourselves: a
 * replica's link (flags S and M), Sentinel's (sentinelSetClientName) and the proxy's.
 */
export function parseClients(node: NodeId, text: string, user: string): UserLeft[] {
  return clientsIn(text).flatMap(({ user: own = "", flags = "", name = "", addr = "", age = "" }) => {
    if (own !== user || /[SM]/.test(flags)) return [];
    if (/^sentinel-[0-9a-f]+-(cmd|pubsub)$/.test(name) || name === PROXY_CLIENT) return [];
    return [{ node, from: addr, name, ageSeconds: Number(age) }];
  });
}

/** The clients that were turned away under that name within the last `seconds`, asked for when a node has answered: by address. */
export async function turnedAway(ctx: Context, user: User, seconds: () => number): Promise<string[]> {
  const name = nameOf(ctx.topology, user);
  const found = await Promise.all(
    allNodes(ctx.topology).map(async (node) =>
      parseLog(await askNode(ctx, node, "ACL", "LOG"), name, seconds()),
    ),
  );
  return [...new Set(found.flat())];
}

/** The clients of an ACL LOG that came with a wrong password as that user. */
export function parseLog(reply: unknown, user: string, seconds: number): string[] {
  if (!Array.isArray(reply)) return [];
  return reply.map(pairs).flatMap((fields): string[] => {
    const mine = fields.get("reason") === "auth" && fields.get("username") === user;
    if (!mine || Number(fields.get("age-seconds")) > seconds) return [];
    return [clientIn(fields.get("client-info") ?? "")["addr"] ?? "somebody"];
  });
}

/** The clients connected as a user that comes in only because the old way is still open, as `HOST (NAME) at NODE`. */
export async function clientsOfOldUsers(ctx: Context): Promise<string[]> {
  const way = await ctx.runtime.store.read(OLD_WAY);
  if (way === null) return [];
  const age = (ctx.clock.now() - way.since) / 1000;
  const found = await Promise.all(
    allNodes(ctx.topology).map(async (node) => {
      const names = way.users[node.kind].flatMap(([name]) => name ?? []);
      if (names.length === 0) return [];
      const now = await usersNow(ctx, node.kind);
      const list = await askNode(ctx, node, "CLIENT", "LIST").catch(() => "");
      return names.flatMap((name) => {
        // With a password of its own in the new way, too, only who came before the change comes in the old one for certain.
        const isStill = now.some((rules) => rules[0] === name && rules.includes("on"));
        return parseClients(node.id, String(list), name).filter((each) => !isStill || mayBeOlder(each, age));
      });
    }),
  );
  return found.flat().map(({ node, from, name }) => {
    const host = from.replace(/:\d+$/, "");
    return `${host}${name === "" ? "" : ` (${name})`} at ${node}`;
  });
}
