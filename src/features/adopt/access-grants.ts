import { VedetteError } from "../../base/errors.ts";
import { advise, setting } from "../../base/remedy.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { renderAuthLines } from "../../runtimes/shared/node-config/auth-config.ts";
import type { AccessGrantedOnExternalServer } from "../../state/adoption-records.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import { ACL_USERS, type AclUser } from "../../config/acl-users.ts";
import type { Context } from "../../engine/context.ts";

/**
 * Returns the `user` directives that the cluster needs on an external Redis server or Sentinel. Excludes
 * `default`, which that server's own clients use.
 */
export function listUsersToGrant({ topology, secrets }: Context, kind: "redis" | "sentinel"): ConfLine[] {
  const [node] = topology[kind].nodes;
  const lines = renderAuthLines(topology, node, secrets);
  const isClusterUser = ({ name, args }: ConfLine) => name === "user" && args[0] !== "default";
  // An external Sentinel needs only the `sentinel` user.
  return lines.filter(isClusterUser).filter(({ args }) => kind === "redis" || args[0] === "sentinel");
}

/** Returns the commands with which an external server authenticates to its master as the nodes do. */
export function buildReplicationLoginCommands({ topology, secrets }: Context): string[][] {
  return renderAuthLines(topology, topology.redis.nodes[0], secrets)
    .filter(({ name }) => name === "masteruser" || name === "masterauth")
    .map(({ name, args: [value = ""] }) => ["CONFIG", "SET", name, value]);
}

const INTERNAL_USERS: readonly AclUser[] = ACL_USERS.filter((user) => user !== "application");

/**
 * Determines which ACL users must be created on an external server, and which existing users need an
 * additional password.
 *
 * Another Vedette cluster has users with the same names and permissions. Those users keep their password and
 * get a second one.
 * @throws VedetteError if a name is taken by an unrelated user, whose permissions are unknown
 */
export async function planExternalAclGrant(
  redis: RedisConnection,
  server: string,
  users: readonly ConfLine[],
): Promise<AccessGrantedOnExternalServer> {
  if (users.length === 0) return { users: [], shared: [] };
  const names = users.map(getUserName);
  const existing = ((await redis.call("ACL", "USERS")) as unknown[]).map(String);
  const taken = names.filter((name) => existing.includes(name));
  const isVedetteCluster = INTERNAL_USERS.filter((name) => names.includes(name)).every((name) =>
    existing.includes(name),
  );
  if (taken.length > 0 && !isVedetteCluster)
    throw new VedetteError(
      `${server} already has an ACL user named ${taken[0]}, which conflicts with a user of this cluster`,
      {
        next: advise`rename the cluster's user (${setting("security.application.name")}), or delete the user on that server`,
      },
    );
  const shared: string[] = [];
  for (const line of users.filter((user) => taken.includes(getUserName(user)))) {
    const existingHashes = await queryPasswordHashes(redis, getUserName(line));
    if (!getPasswordHashes(line).every((hash) => existingHashes.includes(hash)))
      shared.push(getUserName(line));
  }
  return { users: names.filter((name) => !taken.includes(name)), shared };
}

/** Returns the `ACL SETUSER` commands that apply an access grant. They contain password hashes only. */
export function buildAclGrantCommands(
  users: readonly ConfLine[],
  grant: AccessGrantedOnExternalServer,
): string[][] {
  return users.flatMap(({ args: [user = "", ...rules] }) => {
    if (grant.users.includes(user)) return [["ACL", "SETUSER", user, "reset", ...rules]];
    return grant.shared.includes(user) ? [["ACL", "SETUSER", user, ...rules.filter(isHash)]] : [];
  });
}

/**
 * Returns the ACL commands that revoke an access grant. `ACL DELUSER` comes last, because it closes the
 * current connection if that belongs to a deleted user.
 */
export function buildAclRevokeCommands(
  users: readonly ConfLine[],
  grant: AccessGrantedOnExternalServer,
): string[][] {
  const shared = users.filter((line) => grant.shared.includes(getUserName(line)));
  return [
    ...shared.map((line) => [
      "ACL",
      "SETUSER",
      getUserName(line),
      ...getPasswordHashes(line).map((hash) => `!${hash}`),
    ]),
    ...(grant.users.length === 0 ? [] : [["ACL", "DELUSER", ...grant.users]]),
  ];
}

/** Sends the commands in one pipeline and throws the first error reply. */
export async function callAllOrThrow(redis: RedisConnection, commands: readonly string[][]): Promise<void> {
  const replies = await redis.callPipelined(commands.map(([name = "", ...args]) => [name, ...args] as const));
  const failure = replies.find((reply) => reply instanceof Error);
  if (failure instanceof Error) throw failure;
}

const getUserName = ({ args }: ConfLine) => args[0] ?? "";
const isHash = (rule: string) => rule.startsWith("#");
const getPasswordHashes = ({ args }: ConfLine) => args.filter(isHash).map((rule) => rule.slice(1));

/** Returns a user's password hashes. `ACL GETUSER` replies with alternating field names and values. */
async function queryPasswordHashes(redis: RedisConnection, user: string): Promise<string[]> {
  const reply = (await redis.call("ACL", "GETUSER", user)) as unknown[];
  const passwords = reply[reply.indexOf("passwords") + 1];
  return Array.isArray(passwords) ? passwords.map(String) : [];
}
