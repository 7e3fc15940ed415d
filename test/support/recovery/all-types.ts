import type { RedisArgument, RedisConnection } from "../../../src/redis/connection.ts";

/** A connection, or an adapter such as `{ call: (...argv) => cluster.call(node, ...argv) }`. */
export type CommandClient = Pick<RedisConnection, "call">;
type Command = [string, ...RedisArgument[]];

interface DataType {
  /** The key is `<prefix><name>`. */
  name: string;
  /** The server supports the type if `COMMAND INFO` knows this command. */
  requires: string;
  write: (key: string, value: string) => Command[];
  read: (client: CommandClient, key: string) => Promise<unknown>;
}

/** 2100-01-01 in Unix ms. An absolute time gives the same TTL on every server and in every run. */
const EXPIRES_AT = 4_102_444_800_000;

const DATA_TYPES: DataType[] = [
  {
    name: "string",
    requires: "SET",
    write: (key, value) => [["SET", key, value]],
    read: (client, key) => client.call("GET", key),
  },
  {
    name: "string-ttl",
    requires: "PEXPIRETIME",
    write: (key, value) => [["SET", key, value, "PXAT", EXPIRES_AT]],
    read: async (client, key) => [await client.call("GET", key), await client.call("PEXPIRETIME", key)],
  },
  {
    name: "list",
    requires: "RPUSH",
    write: (key, value) => [["RPUSH", key, "first", value]],
    read: (client, key) => client.call("LRANGE", key, 0, -1),
  },
  {
    name: "set",
    requires: "SADD",
    write: (key, value) => [["SADD", key, "first", value]],
    read: async (client, key) => (await callForStrings(client, "SMEMBERS", key)).toSorted(),
  },
  {
    name: "set-member-ttl",
    requires: "SADDEX",
    write: (key, value) => [
      ["SADD", key, value],
      ["SADDEX", key, "PXAT", EXPIRES_AT, "MEMBERS", 1, "volatile"],
    ],
    read: async (client, key) => [
      (await callForStrings(client, "SMEMBERS", key)).toSorted(),
      await client.call("SPEXPIRETIME", key, "MEMBERS", 1, "volatile"),
    ],
  },
  {
    name: "zset",
    requires: "ZADD",
    write: (key, value) => [["ZADD", key, 1, "first", 2.5, value]],
    read: (client, key) => client.call("ZRANGE", key, 0, -1, "WITHSCORES"),
  },
  {
    name: "hash",
    requires: "HSET",
    write: (key, value) => [["HSET", key, "first", "1", "value", value]],
    read: (client, key) => readHashFields(client, key, []),
  },
  {
    name: "hash-field-ttl",
    requires: "HPEXPIREAT",
    write: (key, value) => [
      ["HSET", key, "persistent", value, "volatile", value],
      ["HPEXPIREAT", key, EXPIRES_AT, "FIELDS", 1, "volatile"],
    ],
    read: (client, key) => readHashFields(client, key, ["HPEXPIRETIME"]),
  },
  {
    name: "stream",
    requires: "XADD",
    write: (key, value) => [
      ["XADD", key, "*", "value", value],
      ["XGROUP", "CREATE", key, `group-${value}`, 0],
      ["XREADGROUP", "GROUP", `group-${value}`, "consumer", "COUNT", 1, "STREAMS", key, ">"],
    ],
    read: readStream,
  },
  {
    name: "hyperloglog",
    requires: "PFADD",
    write: (key, value) => [["PFADD", key, "first", value]],
    read: (client, key) => client.call("PFCOUNT", key),
  },
  {
    name: "array",
    requires: "ARSET",
    write: (key, value) => [
      ["ARSET", key, 0, "first", value],
      ["ARSET", key, 1000, value],
    ],
    read: (client, key) => client.call("ARSCAN", key, 0, 1_000_000),
  },
  {
    name: "vectorset",
    requires: "VADD",
    write: (key, value) => [
      ["VADD", key, "VALUES", 3, 1, 2, 3, "element", "NOQUANT"],
      // Add a new element, because Redis 8.8.0 does not replicate a VADD that updates an existing one.
      ["VADD", key, "VALUES", 3, 1, 2, value.length, `element-${value}`, "NOQUANT"],
      ["VSETATTR", key, "element", JSON.stringify({ value })],
    ],
    read: readVectorSet,
  },
];

/**
 * Writes one key for each data type that the server supports, in the client's current database.
 *
 * A second call with another `value` changes every key in place. Each `value` can be written once per prefix.
 *
 * @returns the keys: `<prefix>string`, `<prefix>hash-field-ttl`, `<prefix>array`, `<prefix>vectorset` and so
 *   on
 */
export async function writeAllTypes(
  client: CommandClient,
  value = "one",
  prefix = "types:",
): Promise<string[]> {
  const types = await listSupportedTypes(client);
  for (const { name, write } of types)
    for (const command of write(prefix + name, value)) await client.call(...command);
  return types.map(({ name }) => prefix + name);
}

/**
 * Reads the keys of `writeAllTypes` with each type's own commands, so that a comparison does not rely on Vedette's digest.
 *
 * @returns key → content, for `toEqual`; the content of a missing key is null
 */
export async function readAllTypes(
  client: CommandClient,
  prefix = "types:",
): Promise<Record<string, unknown>> {
  const contents: Record<string, unknown> = {};
  for (const { name, read } of await listSupportedTypes(client)) {
    const key = prefix + name;
    contents[key] = (await client.call("EXISTS", key)) === 0 ? null : await read(client, key);
  }
  return contents;
}

async function listSupportedTypes(client: CommandClient): Promise<DataType[]> {
  const commands = DATA_TYPES.map(({ requires }) => requires);
  const infos = (await client.call("COMMAND", "INFO", ...commands)) as unknown[];
  return DATA_TYPES.filter((_, i) => infos[i] !== null);
}

async function callForStrings(client: CommandClient, ...command: Command): Promise<string[]> {
  return (await client.call(...command)) as string[];
}

/** Returns field → [value, the reply of each of `fieldCommands`]. */
async function readHashFields(client: CommandClient, key: string, fieldCommands: string[]): Promise<unknown> {
  const fields: Record<string, unknown[]> = {};
  for (const field of await callForStrings(client, "HKEYS", key)) {
    const replies = [await client.call("HGET", key, field)];
    for (const command of fieldCommands) replies.push(await client.call(command, key, "FIELDS", 1, field));
    fields[field] = replies;
  }
  return fields;
}

/**
 * Reads a stream's entries and consumer groups. Omits idle times and `entries-read`, which differ between a
 * master, its replicas and server versions.
 */
async function readStream(client: CommandClient, key: string): Promise<unknown> {
  const groups = [];
  for (const info of (await client.call("XINFO", "GROUPS", key)) as string[][]) {
    const name = info[info.indexOf("name") + 1] ?? "";
    const lastDeliveredId = info[info.indexOf("last-delivered-id") + 1];
    groups.push({ name, lastDeliveredId, pending: await client.call("XPENDING", key, name) });
  }
  return { entries: await client.call("XRANGE", key, "-", "+"), groups };
}

async function readVectorSet(client: CommandClient, key: string): Promise<unknown> {
  const elements: Record<string, unknown> = {};
  // A positive count returns distinct elements, and all of them if the set is smaller.
  for (const element of await callForStrings(client, "VRANDMEMBER", key, 1000))
    elements[element] = {
      vector: await client.call("VEMB", key, element),
      attributes: await client.call("VGETATTR", key, element),
    };
  return elements;
}
