import { describeError } from "../../base/errors.ts";
import { parseDirectiveName, type ConfChange } from "../../render/redis/conf-merge.ts";
import { formatPasswordHashRule, renderAuthLines } from "../../runtimes/shared/node-config/auth-config.ts";
import type { ClusterNode, NodeId, Topology } from "../../config/topology.ts";
import { getSentinelAclRules, getAclUserName, type AclUser } from "../../config/acl-users.ts";
import { persistNodeConfig } from "../../engine/actions/node-settings.ts";
import { requireNode, withNodeConnection, type Context } from "../../engine/context.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { getAclContext } from "../../config/server-user.ts";

/**
 * Adds each user's alternate password on a node, so that it accepts both. The alternate is the new password
 * before the swap, and the old one after it.
 */
export async function acceptBothPasswords(
  ctx: Context,
  id: NodeId,
  users: readonly AclUser[],
): Promise<void> {
  await applyAlternatePasswordRule(ctx, id, users, (hash) => hash);
}

/** Removes each user's old password from a node, if it is still set. Its connections stay open until `endUserSessions`. */
export async function retireOldPasswords(ctx: Context, id: NodeId, users: readonly AclUser[]): Promise<void> {
  const alreadyRemoved = /password you are trying to remove from the user does not exist/;
  await applyAlternatePasswordRule(ctx, id, users, (hash) => `!${hash.slice(1)}`, alreadyRemoved);
}

async function applyAlternatePasswordRule(
  ctx: Context,
  id: NodeId,
  users: readonly AclUser[],
  toRule: (hash: string) => string,
  /** Matches an `ACL SETUSER` error that means the password change was already applied. */
  ignoredError?: RegExp,
): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await withNodeConnection(ctx, node, async (redis) => {
    for (const user of users) {
      const alternate = ctx.secrets.alternatePasswords[user];
      if (alternate === undefined || !isUserDefinedOnNode(ctx.topology, node, user)) continue;
      const rule = toRule(formatPasswordHashRule(alternate));
      await redis
        .call("ACL", "SETUSER", resolveAclUserName(ctx.topology, user), rule)
        .catch((error: unknown) => {
          if (ignoredError?.test(describeError(error)) !== true) throw error;
        });
    }
    await persistNodeConfig(redis, node);
  });
}

/**
 * Returns a user's ACL name on the servers. Without ACL authentication, all users share the implicit
 * `default` user.
 */
export function resolveAclUserName({ security }: Topology, user: AclUser): string {
  return security.auth === "acl" ? getAclUserName(user, security.application) : "default";
}

/** Returns false for a user that a Sentinel does not have. */
export function isUserDefinedOnNode(topology: Topology, { kind }: ClusterNode, user: AclUser): boolean {
  return (
    topology.security.auth !== "acl" ||
    kind === "redis" ||
    getSentinelAclRules(user, getAclContext(topology)) !== null
  );
}

/**
 * Configures a node to authenticate to other nodes with the current passwords. Open connections are
 * unaffected; the next connection uses them.
 */
export async function applyOutgoingPasswords(ctx: Context, id: NodeId): Promise<void> {
  const node = requireNode(ctx.topology, id);
  await withNodeConnection(ctx, node, async (redis) => {
    if (node.kind === "redis") await setRedisPasswords(ctx, redis);
    else await setSentinelPasswords(ctx, redis);
    await persistNodeConfig(redis, node);
  });
}

async function setRedisPasswords({ topology, secrets }: Context, redis: RedisConnection): Promise<void> {
  const { passwords, alternatePasswords } = secrets;
  await redis.call("CONFIG", "SET", "masterauth", passwords?.replication ?? "");
  const usesAcl = topology.security.auth === "acl";
  await redis.call("CONFIG", "SET", "masteruser", usesAcl ? "replication" : "");
  if (usesAcl || passwords === null) return;
  // Setting `requirepass` removes all other passwords (`ACLUpdateDefaultUserPassword`). Re-add the old one in
  // the same transaction, so that no client is rejected in between.
  const old =
    alternatePasswords.application === undefined
      ? []
      : [formatPasswordHashRule(alternatePasswords.application)];
  const replies = await redis.callPipelined([
    ["MULTI"],
    ["CONFIG", "SET", "requirepass", passwords.application],
    ["ACL", "SETUSER", "default", ...old],
    ["EXEC"],
  ]);
  const results = replies.at(-1);
  const failed = Array.isArray(results) ? results.find((each) => each instanceof Error) : results;
  if (failed !== undefined)
    throw failed instanceof RedisError ? failed : new Error("setting requirepass", { cause: failed });
}

async function setSentinelPasswords({ topology, secrets }: Context, redis: RedisConnection): Promise<void> {
  const { passwords } = secrets;
  if (passwords === null) return;
  await redis.call("SENTINEL", "CONFIG", "SET", "sentinel-pass", passwords.sentinel);
  await redis.call("SENTINEL", "SET", topology.name, "auth-pass", passwords.sentinel);
}

/**
 * Records that a node has applied the pending changes to its authentication directives, so that it also restarts with
 * them. Other edits of vedette.yaml stay pending for the next `up`.
 */
export async function markPasswordsApplied(
  { topology, secrets, runtime }: Context,
  id: NodeId,
): Promise<void> {
  const lines = renderAuthLines(topology, requireNode(topology, id), secrets);
  const names = new Set(lines.map(({ name, args }) => parseDirectiveName([name, ...args].join(" "))));
  // With `auth: password`, this line is rendered only until the old password is removed.
  names.add("user default");
  const pending = await runtime.config.getPendingChanges(id);
  const applied = pending.filter(({ name }) => names.has(name));
  // Without other edits, record the whole configuration: Kubernetes never lists pending changes.
  const isComplete = applied.length === pending.length && !applied.some(changesAclRules);
  await runtime.config.markApplied(id, isComplete ? undefined : applied.map(withoutAclRuleChanges));
}

/** Matches an ACL rule that sets a password, with the space before it. */
const PASSWORD_RULE_PATTERN = / "?(?:#[0-9a-f]{64}|nopass)"?/g;

/** Reduces a change of an existing ACL user to its passwords. Returns any other change as it is. */
export function withoutAclRuleChanges(change: ConfChange): ConfChange {
  if (!changesAclRules(change)) return change;
  const passwords = change.to.join(" ").match(PASSWORD_RULE_PATTERN) ?? [];
  return { ...change, to: [withoutPasswordRules(change.from) + passwords.join("")] };
}

/** Returns true if a change to an existing ACL user affects more than its passwords. */
export function changesAclRules({ name, from, to }: ConfChange): boolean {
  if (!name.startsWith("user ") || from.length === 0 || to.length === 0) return false;
  return withoutPasswordRules(from) !== withoutPasswordRules(to);
}

function withoutPasswordRules(lines: readonly string[]): string {
  return lines.join(" ").replaceAll(PASSWORD_RULE_PATTERN, "");
}
