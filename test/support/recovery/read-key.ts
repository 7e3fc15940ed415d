import { expect } from "vitest";
import type { RedisCommand, RedisConnection } from "../../../src/redis/connection.ts";

const READERS: Record<string, (key: string) => RedisCommand> = {
  none: () => ["PING"],
  // A HyperLogLog caches its count.
  string: (key) => [
    "EVAL",
    `local value = redis.call('GET', KEYS[1])
    return redis.sha1hex(string.sub(value, 1, 4) == 'HYLL' and string.sub(value, 17) or value)`,
    1,
    key,
  ],
  list: (key) => ["LRANGE", key, 0, -1],
  set: (key) => ["SORT_RO", key, "ALPHA"],
  zset: (key) => ["ZRANGE", key, 0, -1, "WITHSCORES"],
  stream: (key) => [
    "EVAL",
    `local groups = redis.call('XINFO', 'GROUPS', KEYS[1])
    for i, group in ipairs(groups) do groups[i] = {group[2], group[8], redis.call('XPENDING', KEYS[1], group[2])} end
    return {redis.call('XRANGE', KEYS[1], '-', '+'), groups}`,
    1,
    key,
  ],
  hash: (key) => [
    "EVAL",
    `local fields = redis.call('HKEYS', KEYS[1])
    table.sort(fields)
    for i, field in ipairs(fields) do
      local ttl = redis.pcall('HPEXPIRETIME', KEYS[1], 'FIELDS', 1, field)[1]
      fields[i] = {field, redis.call('HGET', KEYS[1], field), ttl or -1}
    end
    return fields`,
    1,
    key,
  ],
};

/** Selects a database, and returns a key's type, expiry time and value in a form that does not depend on its encoding. */
export async function readKey(redis: RedisConnection, db: number, key: string): Promise<unknown> {
  const [, type, expiresAt] = await redis.callPipelined([
    ["SELECT", db],
    ["TYPE", key],
    ["PEXPIRETIME", key],
  ]);
  const [value] = await redis.callPipelined([READERS[String(type)]?.(key) ?? ["DUMP", key]]);
  expect(value).not.toBeInstanceOf(Error);
  return { type, expiresAt, value };
}
