import { VedetteError } from "../../errors.ts";
import type { RedisConnection } from "../../redis/client.ts";
import { authLines } from "../../runtimes/auth-lines.ts";
import type { Admission } from "../../runtimes/notes.ts";
import type { ConfLine } from "../../topology/conf-lines.ts";
import { USERS, type User } from "../../topology/users.ts";
import type { Context } from "../context.ts";

/** All but `default`, which is for the server's own clients. Rules are those of a configuration. */
export function usersOf({ topology, secrets }: Context, kind: "redis" | "sentinel"): ConfLine[] {
  const [node] = topology[kind].nodes;
  const lines = authLines(topology, node, secrets);
  const isOwn = ({ name, args }: ConfLine) => name === "user" && args[0] !== "default";
  // A foreign Sentinel has no other business with us.
  return lines.filter(isOwn).filter(({ args }) => kind === "redis" || args[0] === "sentinel");
}

const OWN: readonly User[] = USERS.filter((user) => user !== "application");

/**
 * The admission needed to be let in there. A cluster of Vedette's has users of the same names and with the same rights: those keep their
 * password and get another one.
 *
 * @throws VedetteError where a name belongs to somebody else, whose rights nobody knows
 */
export async function admissionTo(
  redis: RedisConnection,
  server: string,
  users: readonly ConfLine[],
): Promise<Admission> {
  if (users.length === 0) return { users: [], shared: [] };
  const names = users.map(nameOf);
  const there = ((await redis.call("ACL", "USERS")) as unknown[]).map(String);
  const taken = names.filter((name) => there.includes(name));
  const isOurKind = OWN.filter((name) => names.includes(name)).every((name) => there.includes(name));
  if (taken.length > 0 && !isOurKind)
    throw new VedetteError(`${server} has a user named ${taken[0]} already, as this cluster has`, {
      next: "name the cluster's otherwise (security.application.name), or delete the one there",
    });
  const shared: string[] = [];
  for (const line of users.filter((each) => taken.includes(nameOf(each)))) {
    const known = await hashesOf(redis, nameOf(line));
    if (!hashes(line).every((hash) => known.includes(hash))) shared.push(nameOf(line));
  }
  return { users: names.filter((name) => !taken.includes(name)), shared };
}

/** The commands that let us in, by the hashes of our passwords. */
export function admitting(users: readonly ConfLine[], admission: Admission): string[][] {
  return users.flatMap(({ args: [user = "", ...rules] }) => {
    if (admission.users.includes(user)) return [["ACL", "SETUSER", user, "reset", ...rules]];
    return admission.shared.includes(user) ? [["ACL", "SETUSER", user, ...rules.filter(isHash)]] : [];
  });
}

/** Takes that back. The connection may be one of theirs, and ends with them: so they are last. */
export function dismissing(users: readonly ConfLine[], admission: Admission): string[][] {
  const shared = users.filter((line) => admission.shared.includes(nameOf(line)));
  return [
    ...shared.map((line) => ["ACL", "SETUSER", nameOf(line), ...hashes(line).map((hash) => `!${hash}`)]),
    ...(admission.users.length === 0 ? [] : [["ACL", "DELUSER", ...admission.users]]),
  ];
}

export async function obeyed(redis: RedisConnection, commands: readonly string[][]): Promise<void> {
  const replies = await redis.callAll(commands.map(([name = "", ...args]) => [name, ...args] as const));
  const refused = replies.find((reply) => reply instanceof Error);
  if (refused instanceof Error) throw refused;
}

const nameOf = ({ args }: ConfLine) => args[0] ?? "";
const isHash = (rule: string) => rule.startsWith("#");
const hashes = ({ args }: ConfLine) => args.filter(isHash).map((rule) => rule.slice(1));

/** `ACL GETUSER` answers names and values in turn. */
async function hashesOf(redis: RedisConnection, user: string): Promise<string[]> {
  const told = (await redis.call("ACL", "GETUSER", user)) as unknown[];
  const found = told[told.indexOf("passwords") + 1];
  return Array.isArray(found) ? found.map(String) : [];
}
