import { UsageError } from "../../errors.ts";
import { RedisError } from "../../redis/redis-error.ts";
import {
  getDataNodeAclRules,
  getSentinelAclRules,
  ACL_USERS,
  getAclUserName,
  type AclUser,
} from "../../topology/users.ts";
import { requireNode, withNode, withLease, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { SCRIPTS_DISABLED_RECORD } from "../../runtimes/notes.ts";
import { assertManagedCluster } from "../preconditions.ts";
import { runSteps } from "../run/runner.ts";
import type { Operation } from "../verb.ts";

/** Whether a node lets a user do something: as `ACL DRYRUN` says, which carries nothing out. */
export interface CommandPermission {
  /** As a person would type it. */
  command: string;
  allowed: boolean;
}

export interface AclUserReport {
  user: AclUser;
  /** The user's name at the servers. */
  name: string;
  rules: string[];
  /** Null for those who have no business at a Sentinel. */
  sentinelRules: string[] | null;
  /** Null where no data node could be asked: Redis tells it from 7.0 on. */
  permissions: CommandPermission[] | null;
}

/** The commands to ask about for a user: those that it takes to read, to lose, to spy and to take over. */
export const PERMISSION_PROBES: readonly (readonly [string, ...string[]])[] = [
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

/** @throws UsageError for a cluster without ACL users */
export async function buildAclUserReports(ctx: Context): Promise<AclUserReport[]> {
  const { name, security } = ctx.topology;
  if (security.auth !== "acl")
    throw new UsageError(`showing the users of ${name}: it has none, security.auth is ${security.auth}`, {
      next: "set security: on in vedette.yaml",
    });
  const permissionsByUser = await probePermissions(ctx);
  return ACL_USERS.map((user) => ({
    user,
    name: getAclUserName(user, security.application),
    rules: getDataNodeAclRules(user, security.application),
    sentinelRules: getSentinelAclRules(user),
    permissions: permissionsByUser?.get(user) ?? null,
  }));
}

async function probePermissions(ctx: Context): Promise<Map<AclUser, CommandPermission[]> | null> {
  const { nodes } = await observeCluster(ctx);
  const first = nodes.find(({ state }) => state === "up");
  if (first === undefined) return null;
  const { application } = ctx.topology.security;
  try {
    return await withNode(ctx, requireNode(ctx.topology, first.node), async (redis) => {
      const byUser = new Map<AclUser, CommandPermission[]>();
      for (const user of ACL_USERS) {
        const commands = PERMISSION_PROBES.map(
          (argv) => ["ACL", "DRYRUN", getAclUserName(user, application), ...argv] as const,
        );
        const replies = await redis.callPipelined(commands);
        const replyError = replies.find((each) => each instanceof RedisError);
        if (replyError !== undefined) throw replyError;
        byUser.set(
          user,
          PERMISSION_PROBES.map((argv, i) => ({ command: argv.join(" "), allowed: replies[i] === "OK" })),
        );
      }
      return byUser;
    });
  } catch (error) {
    if (error instanceof RedisError) return null;
    throw error;
  }
}

/** Gives the application its scripts back. A node that is down has them from its next start on. */
export const allowScriptsOperation: Operation<null, object, { changed: boolean }> = {
  propose: async () => ({ plan: {}, question: null }),
  run: async (ctx) => ({ changed: await allowScripts(ctx) }),
};

/** False when it has them. */
async function allowScripts(ctx: Context): Promise<boolean> {
  await assertManagedCluster(ctx, `giving the application of ${ctx.topology.name} its scripts back`);
  const operation = "acl --allow-scripts";
  return withLease(ctx, operation, "change", async (lease) => {
    if ((await ctx.runtime.store.read(SCRIPTS_DISABLED_RECORD)) === null) return false;
    await ctx.runtime.store.write(SCRIPTS_DISABLED_RECORD, null);
    const { nodes } = await observeCluster(ctx);
    const up = nodes.filter(({ state }) => state === "up").map(({ node }) => node);
    await runSteps(ctx, operation, lease, [{ do: "set-users", nodes: up }]);
    return true;
  });
}
