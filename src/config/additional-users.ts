import { expandDefaultRule, SENTINEL_CLIENT_RULES } from "./acl-users.ts";
import type { BundledModule } from "./bundled-modules.ts";
import type { DirectiveLayer } from "./directive-layers.ts";
import type { AdditionalUser } from "./settings/security-settings.ts";
import type { ClusterNode, Directive, RedisNode } from "./topology.ts";

// The ACL users from `security.users` and `redis.config.user`, typically one for each application.

/** Matches the ACL rules that decide whether a client can authenticate as a user (`ACLSetUser` in acl.c). */
const AUTHENTICATION_RULE = /^(?:on|off|nopass|resetpass|reset|[#!][\da-f]{64})$/i;

/** Replaces `+@default` in the users of a data node with the application's default commands. */
export function expandDefaultCommands(layer: DirectiveLayer, modules: readonly BundledModule[]): void {
  const users = layer.get("user");
  if (users === undefined) return;
  layer.set("user", { ...users, lines: users.lines.map((args) => expandDefaultRule(args, modules)) });
}

/** Returns the data nodes' `user` directive for a user from `security.users`, without its password. */
export function toUserDirective(
  { name, rules, rulesOrigin }: AdditionalUser,
  modules: readonly BundledModule[],
): Directive {
  const args = [name, "on", ...expandDefaultRule(rules, modules)];
  return { name: "user", args, origin: rulesOrigin, needsPassword: true };
}

/** Returns a node's directives without the users from `security.users`, whose lines depend on secrets. */
export function listStaticDirectives({ directives }: ClusterNode): Directive[] {
  return directives.filter(({ needsPassword }) => needsPassword !== true);
}

/** Returns the `user` directives of data nodes or Sentinels. If nodes define the same name, the first one counts. */
export function listAdditionalUsers(nodes: readonly ClusterNode[]): Directive[] {
  const users = nodes.flatMap(({ directives }) => directives).filter(({ name }) => name === "user");
  return users.filter((user) => user === users.find(({ args }) => args[0] === user.args[0]));
}

/**
 * Adds the data nodes' users to a Sentinel's directives, with the same passwords and only the permission to discover the master.
 * Most clients send the same credentials to both. A user from `sentinel.config.user` keeps its own definition.
 */
export function addDiscoveryUsers(
  directives: readonly Directive[],
  nodes: readonly RedisNode[],
): Directive[] {
  const isDefined = (user = "") => directives.some(({ name, args }) => name === "user" && args[0] === user);
  const added = listAdditionalUsers(nodes)
    .filter(({ args }) => !isDefined(args[0]))
    .map(({ args: [user = "", ...rules], needsPassword }): Directive => ({
      name: "user",
      args: [user, ...rules.filter((rule) => AUTHENTICATION_RULE.test(rule)), ...SENTINEL_CLIENT_RULES],
      origin: { from: "derived", reason: needsPassword ? "security.users" : "redis.config.user" },
      ...(needsPassword && { needsPassword }),
    }));
  return [...directives, ...added];
}
