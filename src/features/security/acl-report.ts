import { UsageError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting } from "../../base/remedy.ts";
import { RedisError } from "../../redis/redis-error.ts";
import {
  getDataNodeAclRules,
  getSentinelAclRules,
  ACL_USERS,
  getAclUserName,
  type AclUser,
} from "../../config/acl-users.ts";
import { listAdditionalUsers } from "../../config/additional-users.ts";
import type { Directive, Topology } from "../../config/topology.ts";
import { requireNode, withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { getAclContext } from "../../config/server-user.ts";

/** Whether a node allows a user to run a command, according to `ACL DRYRUN`, which does not execute it. */
export interface CommandPermission {
  /** A command line. */
  command: string;
  allowed: boolean;
}

export interface AclUserReport {
  /** The user's purpose. It is `additional` for a user from `security.users` or `redis.config.user`. */
  user: AclUser | "additional";
  /** The ACL user name on the servers. */
  name: string;
  /** The user's rules on the data nodes, without password hashes. */
  rules: string[];
  /** The user's rules on the Sentinels, or null if it needs no access to them. */
  sentinelRules: string[] | null;
  /** The results of `ACL DRYRUN`, or null if no data node could be queried or the node lacks the user. */
  permissions: CommandPermission[] | null;
}

/**
 * The commands to check for each user: those needed to read data, destroy data, eavesdrop, or take over the
 * server.
 */
export const ACL_PROBE_COMMANDS: readonly (readonly [string, ...string[]])[] = [
  ["GET", "key"],
  ["SET", "key", "value"],
  ["DEL", "key"],
  ["KEYS", "*"],
  ["FLUSHALL"],
  ["CONFIG", "GET", "masterauth"],
  ["CONFIG", "SET", "dir", "/tmp"],
  ["MONITOR"],
  ["DEBUG", "SLEEP", "0"],
  ["MODULE", "LOAD", "/tmp/x.so"],
  ["ACL", "SETUSER", "default", "on"],
  ["PSYNC", "?", "-1"],
  ["REPLICAOF", "NO", "ONE"],
  ["SHUTDOWN"],
  ["PUBLISH", "news", "x"],
  ["PUBLISH", "__sentinel__:hello", "x"],
];

/**
 * Returns the rules and effective permissions of each ACL user.
 * @throws {UsageError} if the cluster does not use ACL users
 */
export async function buildAclUserReports(ctx: Context): Promise<AclUserReport[]> {
  const { name, security } = ctx.topology;
  if (security.auth !== "acl")
    throw new UsageError(
      `listing the ACL users of ${name}: ACL users are not enabled (security.auth is ${security.auth})`,
      {
        next: advise`set ${setting("security", "on")} in ${CONFIG_FILE}`,
      },
    );
  const users = listConfiguredUsers(ctx.topology);
  const permissionsByName = await probePermissions(
    ctx,
    users.map((user) => user.name),
  );
  return users.map((user) => ({ ...user, permissions: permissionsByName.get(user.name) ?? null }));
}

function listConfiguredUsers(topology: Topology): Omit<AclUserReport, "permissions">[] {
  const context = getAclContext(topology);
  const managed = ACL_USERS.map((user) => ({
    user,
    name: getAclUserName(user, context.application),
    rules: getDataNodeAclRules(user, context),
    sentinelRules: getSentinelAclRules(user, context),
  }));
  const sentinelUsers = listAdditionalUsers(topology.sentinel.nodes);
  const additional = listAdditionalUsers(topology.redis.nodes).map((directive) => {
    const [name = ""] = directive.args;
    const onSentinels = sentinelUsers.find(({ args }) => args[0] === name);
    return {
      user: "additional" as const,
      name,
      rules: listRulesWithoutHashes(directive),
      sentinelRules: onSentinels === undefined ? null : listRulesWithoutHashes(onSentinels),
    };
  });
  return [...managed, ...additional];
}

/** Returns the rules of a `user` directive. A hash reveals a weak password, so it is hidden even in a malformed rule. */
function listRulesWithoutHashes({ args }: Directive): string[] {
  return args
    .slice(1)
    .filter((rule) => !/^[#!]/.test(rule))
    .map((rule) => rule.replaceAll(/[\da-f]{64}/gi, "HASH"));
}

/** Returns the permissions by user name. It omits the users for which no data node could answer. */
async function probePermissions(
  ctx: Context,
  names: readonly string[],
): Promise<Map<string, CommandPermission[]>> {
  const byName = new Map<string, CommandPermission[]>();
  const { nodes } = await observeCluster(ctx);
  const first = nodes.find(({ state }) => state === "up");
  if (first === undefined) return byName;
  try {
    await withNodeConnection(ctx, requireNode(ctx.topology, first.node), async (redis) => {
      for (const name of names) {
        const replies = await redis.callPipelined(
          ACL_PROBE_COMMANDS.map((argv) => ["ACL", "DRYRUN", name, ...argv] as const),
        );
        // The node lacks a new user until `vedette up` has run.
        if (replies.some((each) => each instanceof RedisError)) continue;
        byName.set(
          name,
          ACL_PROBE_COMMANDS.map((argv, i) => ({ command: argv.join(" "), allowed: replies[i] === "OK" })),
        );
      }
    });
  } catch (error) {
    if (!(error instanceof RedisError)) throw error;
  }
  return byName;
}
