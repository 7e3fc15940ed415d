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
import { requireNode, withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { getAclContext } from "../../config/server-user.ts";

/** Whether a node allows a user to run a command, according to `ACL DRYRUN`, which does not execute it. */
export interface CommandPermission {
  /** The command line, as a user would type it. */
  command: string;
  allowed: boolean;
}

export interface AclUserReport {
  user: AclUser;
  /** The ACL user name on the servers. */
  name: string;
  rules: string[];
  /** The user's rules on the Sentinels, or null if it needs no access to them. */
  sentinelRules: string[] | null;
  /** The results of `ACL DRYRUN`, or null if no data node could be queried. */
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
  const permissionsByUser = await probePermissions(ctx);
  return ACL_USERS.map((user) => ({
    user,
    name: getAclUserName(user, security.application),
    rules: getDataNodeAclRules(user, getAclContext(ctx.topology)),
    sentinelRules: getSentinelAclRules(user, getAclContext(ctx.topology)),
    permissions: permissionsByUser?.get(user) ?? null,
  }));
}

async function probePermissions(ctx: Context): Promise<Map<AclUser, CommandPermission[]> | null> {
  const { nodes } = await observeCluster(ctx);
  const first = nodes.find(({ state }) => state === "up");
  if (first === undefined) return null;
  const { application } = ctx.topology.security;
  try {
    return await withNodeConnection(ctx, requireNode(ctx.topology, first.node), async (redis) => {
      const byUser = new Map<AclUser, CommandPermission[]>();
      for (const user of ACL_USERS) {
        const commands = ACL_PROBE_COMMANDS.map(
          (argv) => ["ACL", "DRYRUN", getAclUserName(user, application), ...argv] as const,
        );
        const replies = await redis.callPipelined(commands);
        const replyError = replies.find((each) => each instanceof RedisError);
        if (replyError !== undefined) throw replyError;
        byUser.set(
          user,
          ACL_PROBE_COMMANDS.map((argv, i) => ({ command: argv.join(" "), allowed: replies[i] === "OK" })),
        );
      }
      return byUser;
    });
  } catch (error) {
    if (error instanceof RedisError) return null;
    throw error;
  }
}
