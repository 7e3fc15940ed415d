import { explain } from "../../errors.ts";
import { passwordHash } from "../../runtimes/auth-lines.ts";
import type { ClusterNode, NodeId, Topology } from "../../topology/model.ts";
import { nodeRules, sentinelRules, userName, type User } from "../../topology/users.ts";
import { persist } from "./set-settings.ts";
import { requireNode, withNode, type Context } from "../context.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { RedisError } from "../../redis/redis-error.ts";

/** Lets the other password of each user in, too: the new one before they change places, the old one afterwards. */
export async function acceptPasswords(ctx: Context, id: NodeId, users: readonly User[]): Promise<void> {
  await setOtherPasswords(ctx, id, users, (hash) => hash);
  ctx.report(`${id} lets both passwords in`);
}

/** Takes the old password of each user away, if it is still there. Who is connected stays. */
export async function retirePasswords(ctx: Context, id: NodeId, users: readonly User[]): Promise<void> {
  const done = /password you are trying to remove from the user does not exist/;
  await setOtherPasswords(ctx, id, users, (hash) => `!${hash.slice(1)}`, done);
  ctx.report(`${id} lets the old password in no more`);
}

async function setOtherPasswords(
  ctx: Context,
  id: NodeId,
  users: readonly User[],
  ruleOf: (hash: string) => string,
  /** An error that says that this was done before. */
  done?: RegExp,
): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await withNode(ctx, node, async (redis) => {
    for (const user of users) {
      const other = ctx.secrets.also[user];
      if (other === undefined || !isKnownAt(ctx.topology, node, user)) continue;
      const rule = ruleOf(passwordHash(other));
      await redis.call("ACL", "SETUSER", nameOf(ctx.topology, user), rule).catch((error: unknown) => {
        if (done?.test(explain(error)) !== true) throw error;
      });
    }
    await persist(redis, node);
  });
}

/** As the servers call it; with one password for all it is `default`, whom nobody names. */
export function nameOf({ security }: Topology, user: User): string {
  return security.auth === "acl" ? userName(user, security.application) : "default";
}

function isKnownAt({ security }: Topology, { kind }: ClusterNode, user: User): boolean {
  if (security.auth !== "acl") return true;
  return (kind === "redis" ? nodeRules(user, security.application) : sentinelRules(user)) !== null;
}

/** Has a node go to others with the passwords in use. Links that are open stay; the next one is made with them. */
export async function usePasswords(ctx: Context, id: NodeId): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await withNode(ctx, node, async (redis) => {
    if (node.kind === "redis") await useAtNode(ctx, redis);
    else await useAtSentinel(ctx, redis);
    await persist(redis, node);
  });
  ctx.report(`${id} goes to others with the new password`);
}

async function useAtNode({ topology, secrets }: Context, redis: RedisConnection): Promise<void> {
  const { passwords, also } = secrets;
  await redis.call("CONFIG", "SET", "masterauth", passwords?.replication ?? "");
  const named = topology.security.auth === "acl";
  await redis.call("CONFIG", "SET", "masteruser", named ? "replication" : "");
  if (named || passwords === null) return;
  // Setting `requirepass` makes its one the only one (ACLUpdateDefaultUserPassword): nobody may come in between.
  const old = also.application === undefined ? [] : [passwordHash(also.application)];
  const answers = await redis.callAll([
    ["MULTI"],
    ["CONFIG", "SET", "requirepass", passwords.application],
    ["ACL", "SETUSER", "default", ...old],
    ["EXEC"],
  ]);
  const results = answers.at(-1);
  const failed = Array.isArray(results) ? results.find((each) => each instanceof Error) : results;
  if (failed !== undefined)
    throw failed instanceof RedisError ? failed : new Error("setting requirepass", { cause: failed });
}

async function useAtSentinel({ topology, secrets }: Context, redis: RedisConnection): Promise<void> {
  const { passwords } = secrets;
  if (passwords === null) return;
  await redis.call("SENTINEL", "CONFIG", "SET", "sentinel-pass", passwords.sentinel);
  await redis.call("SENTINEL", "SET", topology.name, "auth-pass", passwords.sentinel);
}
