import { UsageError } from "../../errors.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { nodeRules, sentinelRules, USERS, userName, type User } from "../../topology/users.ts";
import { requireNode, withNode, underLease, type Context } from "../context.ts";
import { look } from "../look.ts";
import { SCRIPTS_REFUSED } from "../../runtimes/notes.ts";
import { assertOurs } from "../preconditions.ts";
import { run } from "../run/runner.ts";
import type { Verb } from "../verb.ts";

/** Whether a node lets a user do something: as `ACL DRYRUN` says, which carries nothing out. */
export interface Permission {
  /** As a person would type it. */
  command: string;
  allowed: boolean;
}

export interface UserReport {
  user: User;
  /** The user's name at the servers. */
  name: string;
  rules: string[];
  /** Null for those who have no business at a Sentinel. */
  sentinelRules: string[] | null;
  /** Null where no data node could be asked: Redis tells it from 7.0 on. */
  permissions: Permission[] | null;
}

/** The commands to ask about for a user: those that it takes to read, to lose, to spy and to take over. */
export const QUESTIONS: readonly (readonly [string, ...string[]])[] = [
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
export async function userReports(ctx: Context): Promise<UserReport[]> {
  const { name, security } = ctx.topology;
  if (security.auth !== "acl")
    throw new UsageError(`showing the users of ${name}: it has none, security.auth is ${security.auth}`, {
      next: "set security: on in vedette.yaml",
    });
  const asked = await permissions(ctx);
  return USERS.map((user) => ({
    user,
    name: userName(user, security.application),
    rules: nodeRules(user, security.application),
    sentinelRules: sentinelRules(user),
    permissions: asked?.get(user) ?? null,
  }));
}

async function permissions(ctx: Context): Promise<Map<User, Permission[]> | null> {
  const { nodes } = await look(ctx);
  const first = nodes.find(({ state }) => state === "up");
  if (first === undefined) return null;
  const { application } = ctx.topology.security;
  try {
    return await withNode(ctx, requireNode(ctx.topology, first.node), async (redis) => {
      const found = new Map<User, Permission[]>();
      for (const user of USERS) {
        const ask = QUESTIONS.map(
          (words) => ["ACL", "DRYRUN", userName(user, application), ...words] as const,
        );
        const answers = await redis.callAll(ask);
        const unknown = answers.find((each) => each instanceof RedisError);
        if (unknown !== undefined) throw unknown;
        found.set(
          user,
          QUESTIONS.map((words, i) => ({ command: words.join(" "), allowed: answers[i] === "OK" })),
        );
      }
      return found;
    });
  } catch (error) {
    if (error instanceof RedisError) return null;
    throw error;
  }
}

/** Gives the application its scripts back. A node that is down has them from its next start on. */
export const allowScriptsVerb: Verb<null, object, { changed: boolean }> = {
  propose: async () => ({ plan: {}, question: null }),
  run: async (ctx) => ({ changed: await allowScripts(ctx) }),
};

/** False when it has them. */
async function allowScripts(ctx: Context): Promise<boolean> {
  await assertOurs(ctx, `giving the application of ${ctx.topology.name} its scripts back`);
  const name = "acl --allow-scripts";
  return underLease(ctx, name, "change", async (lease) => {
    if ((await ctx.runtime.store.read(SCRIPTS_REFUSED)) === null) return false;
    await ctx.runtime.store.write(SCRIPTS_REFUSED, null);
    const { nodes } = await look(ctx);
    const up = nodes.filter(({ state }) => state === "up").map(({ node }) => node);
    await run(ctx, name, lease, [{ do: "set-users", nodes: up }]);
    return true;
  });
}
