import { VedetteError } from "../../errors.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { renderAuthLines } from "../../runtimes/auth-lines.ts";
import type { GrantedAccess } from "../../runtimes/notes.ts";
import type { ConfLine } from "../../topology/conf-lines.ts";
import { ACL_USERS, type AclUser } from "../../topology/users.ts";
import type { Context } from "../context.ts";

/** All but `default`, which is for the server's own clients. Rules are those of a configuration. */
export function listUsersToGrant({ topology, secrets }: Context, kind: "redis" | "sentinel"): ConfLine[] {
  const [node] = topology[kind].nodes;
  const lines = renderAuthLines(topology, node, secrets);
  const isClusterUser = ({ name, args }: ConfLine) => name === "user" && args[0] !== "default";
  // A foreign Sentinel has no other business with us.
  return lines.filter(isClusterUser).filter(({ args }) => kind === "redis" || args[0] === "sentinel");
}

const INTERNAL_USERS: readonly AclUser[] = ACL_USERS.filter((user) => user !== "application");

/**
 * The admission needed to be let in there. A cluster of Vedette's has users of the same names and with the same rights: those keep their
 * password and get another one.
 *
 * @throws VedetteError where a name belongs to somebody else, whose rights nobody knows
 */
export async function planAccessGrant(
  redis: RedisConnection,
  server: string,
  users: readonly ConfLine[],
): Promise<GrantedAccess> {
  if (users.length === 0) return { users: [], shared: [] };
  const names = users.map(getUserName);
  const existing = ((await redis.call("ACL", "USERS")) as unknown[]).map(String);
  const taken = names.filter((name) => existing.includes(name));
  const isVedetteCluster = INTERNAL_USERS.filter((name) => names.includes(name)).every((name) =>
    existing.includes(name),
  );
  if (taken.length > 0 && !isVedetteCluster)
    throw new VedetteError(`${server} has a user named ${taken[0]} already, as this cluster has`, {
      next: "name the cluster's otherwise (security.application.name), or delete the one there",
    });
  const shared: string[] = [];
  for (const line of users.filter((user) => taken.includes(getUserName(user)))) {
    const existingHashes = await queryPasswordHashes(redis, getUserName(line));
    if (!getPasswordHashes(line).every((hash) => existingHashes.includes(hash)))
      shared.push(getUserName(line));
  }
  return { users: names.filter((name) => !taken.includes(name)), shared };
}

/** The commands that let us in, by the hashes of our passwords. */
export function buildGrantCommands(users: readonly ConfLine[], grant: GrantedAccess): string[][] {
  return users.flatMap(({ args: [user = "", ...rules] }) => {
    if (grant.users.includes(user)) return [["ACL", "SETUSER", user, "reset", ...rules]];
    return grant.shared.includes(user) ? [["ACL", "SETUSER", user, ...rules.filter(isHash)]] : [];
  });
}

/** Takes that back. The connection may be one of theirs, and ends with them: so they are last. */
export function buildRevokeCommands(users: readonly ConfLine[], grant: GrantedAccess): string[][] {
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

export async function callAllOrThrow(redis: RedisConnection, commands: readonly string[][]): Promise<void> {
  const replies = await redis.callPipelined(commands.map(([name = "", ...args]) => [name, ...args] as const));
  const failure = replies.find((reply) => reply instanceof Error);
  if (failure instanceof Error) throw failure;
}

const getUserName = ({ args }: ConfLine) => args[0] ?? "";
const isHash = (rule: string) => rule.startsWith("#");
const getPasswordHashes = ({ args }: ConfLine) => args.filter(isHash).map((rule) => rule.slice(1));

/** `ACL GETUSER` answers names and values in turn. */
async function queryPasswordHashes(redis: RedisConnection, user: string): Promise<string[]> {
  const reply = (await redis.call("ACL", "GETUSER", user)) as unknown[];
  const passwords = reply[reply.indexOf("passwords") + 1];
  return Array.isArray(passwords) ? passwords.map(String) : [];
}
