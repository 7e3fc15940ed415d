import { sortConfigSetsToAvoidEviction } from "../../cluster/resources/eviction.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { NodeId, ClusterNode } from "../../config/topology.ts";
import { requireNode, withNodeConnection, queryNode, type Context } from "../context.ts";
import { listTopologyAclUsers } from "../../runtimes/shared/node-config/auth-config.ts";
import { TLS_AUTH_CLIENTS_VALUES } from "../../render/redis/conf-layout.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { ACL_USERS } from "../../config/acl-users.ts";
import { closeUserConnections, listUserLogins } from "./user-connections.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { dropsRootForServers } from "../../config/server-user.ts";

/**
 * Applies settings to a running Redis node with `CONFIG SET`, and rewrites its configuration file.
 * Rejected settings are reported, not thrown.
 */
export async function setNodeConfig(
  ctx: Context,
  id: NodeId,
  desired: readonly (readonly [name: string, value: string])[],
): Promise<void> {
  const settings = sortConfigSetsToAvoidEviction(desired, (setting) => setting.join(" "));
  const node = requireNode(ctx.topology, id);
  const refused = new Map<string, string>();
  await withNodeConnection(ctx, node, async (redis) => {
    const replies = await redis.callPipelined(
      settings.map((setting) => ["CONFIG", "SET", ...setting] as const),
    );
    settings.forEach(([name], index) => {
      if (replies[index] instanceof RedisError) refused.set(name, replies[index].message);
    });
    if (refused.size < settings.length) await persistNodeConfig(redis, node);
  });
  const applied = settings.map(([name]) => name).filter((name) => !refused.has(name));
  if (applied.length > 0) ctx.report(`${id}: set ${applied.join(", ")}`);
  for (const [name, reason] of refused)
    ctx.report(`${id}: could not set ${name}: ${reason}`, { level: "warn", node: id });
}

/**
 * Sets an option on a Sentinel: an `announce-*` option globally, any other for the monitored master. Sentinel
 * persists the change itself.
 */
export async function setSentinelOption(
  ctx: Context,
  id: NodeId,
  option: string,
  value: string,
): Promise<void> {
  const target = option.startsWith("announce-") ? ["CONFIG", "SET"] : ["SET", ctx.topology.name];
  await queryNode(ctx, id, "SENTINEL", ...target, option, value);
  ctx.report(`${id}: set ${option} to ${value}`);
}

/**
 * Sets the configured users' passwords and rules on one node. Other users are not affected.
 */
export async function setNodeAclUsers(ctx: Context, id: NodeId): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const users = listTopologyAclUsers(ctx.topology, node, ctx.secrets);
  await withNodeConnection(ctx, node, async (redis) => {
    for (const user of users) await replaceAclUser(ctx, node, redis, user);
    await persistNodeConfig(redis, node);
  });
}

/**
 * Replaces all rules of a user. If that removes a password or disables the user, also closes its connections. Those of
 * Vedette's own users stay open, because only a rotation first gives their clients the new password.
 * The last argument is the user name followed by the rules, as in a `user` directive.
 */
export async function replaceAclUser(
  ctx: Context,
  node: ClusterNode,
  redis: RedisConnection,
  [name = "", ...rules]: readonly string[],
): Promise<void> {
  const readLogins = async () => listUserLogins(await redis.call("ACL", "GETUSER", name));
  const isOwnUser = name === "default" || ACL_USERS.some((each) => each !== "application" && each === name);
  const before = isOwnUser ? [] : await readLogins();
  await redis.call("ACL", "SETUSER", name, "reset", ...rules);
  if (before.length === 0) return;
  const after = await readLogins();
  if (!after.includes("nopass") && before.some((login) => !after.includes(login)))
    await closeUserConnections(ctx, node, name, { keepsReplicas: false });
}

/**
 * Makes a Redis node reload its TLS certificate and key from disk. Open connections are not affected.
 *
 * Setting `tls-cert-file` to its current value triggers the reload (`VOLATILE_CONFIG` in config.c: applied
 * even if unchanged).
 */
export async function reloadNodeCertificate(ctx: Context, id: NodeId): Promise<void> {
  const { tls } = ctx.topology.security;
  // The server user reads copies of the files.
  if (
    RUNTIME_TRAITS[ctx.topology.runtime].hasServerUser ||
    dropsRootForServers(ctx.topology, process.geteuid?.())
  )
    await ctx.runtime.config.updateStartCredentials(id);
  await withNodeConnection(ctx, id, async (redis) => {
    // A node started with older settings may still require client certificates, but the new certificate may
    // be valid for server use only.
    if (tls?.providedFiles != null)
      await redis.call("CONFIG", "SET", "tls-auth-clients", TLS_AUTH_CLIENTS_VALUES[tls.clients]);
    const [, file] = (await redis.call("CONFIG", "GET", "tls-cert-file")) as string[];
    await redis.call("CONFIG", "SET", "tls-cert-file", file ?? "");
  });
  ctx.report(`${id} loaded its new certificate`);
}

/** Writes a node's running configuration to its file. A setting survives a restart only after `markApplied`. */
export async function persistNodeConfig(
  redis: RedisConnection,
  { kind }: Pick<ClusterNode, "kind">,
): Promise<void> {
  if (kind === "redis") await redis.call("CONFIG", "REWRITE");
  else await redis.call("SENTINEL", "FLUSHCONFIG");
}
