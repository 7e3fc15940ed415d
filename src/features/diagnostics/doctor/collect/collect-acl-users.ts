import { allowsAdminCommands, findExcessAclPermissions, type AclCategories } from "../acl-excess.ts";
import type { AclUserDiagnostics } from "../../../../cluster/diagnostic-data.ts";
import type { RedisConnection } from "../../../../redis/connection.ts";
import { listTopologyAclUsers } from "../../../../runtimes/auth-config.ts";
import type { RedisNode } from "../../../../config/topology.ts";
import type { Context } from "../../../../engine/context.ts";
import { parseAclUsers } from "../../../../engine/parse-diagnostics.ts";

/**
 * Describes the users of a node and, with `auth: acl`, compares each with the topology.
 *
 * @param aclList the reply to `ACL LIST`
 * @returns null if the node does not list its users
 */
export async function collectAclUserDiagnostics(
  ctx: Context,
  node: RedisNode,
  redis: RedisConnection,
  aclList: unknown,
): Promise<AclUserDiagnostics[] | null> {
  const users = parseAclUsers(aclList, ctx);
  if (users === null || !Array.isArray(aclList) || ctx.topology.security.auth !== "acl") return users;
  const categories = await readCategories(redis);
  const defined = listTopologyAclUsers(ctx.topology, node, ctx.secrets);
  return users.map((user, index) => {
    const rules = String(aclList[index]).split(" ").slice(2);
    const expected = defined.find(([name]) => name === user.name)?.slice(1);
    return expected === undefined
      ? { ...user, isAdmin: allowsAdminCommands(rules, categories) }
      : { ...user, excess: findExcessAclPermissions(rules, expected, categories) };
  });
}

async function readCategories(redis: RedisConnection): Promise<AclCategories> {
  const toNames = (reply: unknown) => {
    if (!Array.isArray(reply)) throw new TypeError("the reply to ACL CAT is not a list", { cause: reply });
    return reply.map((name) => String(name).toLowerCase());
  };
  const names = toNames(await redis.call("ACL", "CAT"));
  const replies = await redis.callPipelined(names.map((name) => ["ACL", "CAT", name] as const));
  return new Map(names.map((name, index) => [name, toNames(replies[index])]));
}
