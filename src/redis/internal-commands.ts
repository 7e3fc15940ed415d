import type { RedisConnection } from "./connection.ts";

/**
 * The internal commands that Redis 8's modules replicate and write to an AOF, each with the public command that has the
 * same flags and keys. `COMMAND` omits them (commandVisibleForClient in server.c). From RediSearch 8.0 to 8.12, whose
 * public writes call their twin with an underscore (genericCallUnderscoreVariant), and from RedisBloom 8.12 (rm_topk.c).
 */
const INTERNAL_COMMANDS: readonly (readonly [name: string, twin: string])[] = [
  ...`_createifnx _alterifnx _dropindexifx _dropifx _aliasaddifnx _aliasdelifx aliasupdate synupdate dictadd dictdel`
    .split(" ")
    .map((name) => [`_ft.${name}`, `ft.${name}`] as const),
  ["topk._add_seeded", "topk.add"],
  ["topk._incrby_seeded", "topk.incrby"],
];

/**
 * Returns the internal commands that a server has. An earlier version of a module has only the public command, and a replica
 * would skip the internal one, so this asks the server: `ACL DRYRUN` also finds internal commands (aclCommand in acl.c).
 *
 * @param table the commands that the server lists
 */
export async function findInternalCommands<Info extends { name: string; flags: readonly string[] }>(
  redis: Pick<RedisConnection, "callPipelined">,
  table: ReadonlyMap<string, Info>,
): Promise<Map<string, Info>> {
  const candidates = INTERNAL_COMMANDS.flatMap(([name, twinName]): Info[] => {
    const twin = table.get(twinName);
    return twin === undefined || table.has(name)
      ? []
      : [{ ...twin, name, flags: [...twin.flags, "internal"] }];
  });
  if (candidates.length === 0) return new Map();
  const replies = await redis.callPipelined(candidates.map(({ name }) => ["ACL", "DRYRUN", "default", name]));
  const isFound = (reply: unknown, name: string) =>
    // allow-text-match: an error reply of Redis
    !(reply instanceof Error) || reply.message.toLowerCase().includes(`number of arguments for '${name}'`);
  return new Map(
    candidates.filter(({ name }, index) => isFound(replies[index], name)).map((info) => [info.name, info]),
  );
}
