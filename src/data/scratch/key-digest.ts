import type { RedisConnection, RedisArgument } from "../../redis/connection.ts";
import type { SampledKey } from "../catalog/backup-manifest.ts";

/** The maximum memory usage of a sampled key, in bytes. Computing a digest blocks the server. */
const MAX_SAMPLE_BYTES = 64 * 1024;
/**
 * The maximum length of a sampled key's name, in characters. The manifest holds about 100 names and has a
 * size limit.
 */
const MAX_KEY_NAME_LENGTH = 1_024;

/**
 * A Lua script that returns a key's type, digest and TTL. Unordered elements are combined with XOR.
 *
 * `DUMP` is unsuitable, because its output for the same set depends on the server's hash order and encoding
 * settings.
 *
 * Manifests store these digests, so the digest of a value must not change. The script's arguments are the
 * `DigestOptions`.
 */
export const KEY_DIGEST_SCRIPT = `
local key, kind = KEYS[1], redis.call('TYPE', KEYS[1]).ok
local function word(text, at) return tonumber(string.sub(text, at, at + 7), 16) end
local sum = {0, 0, 0, 0}
local function add(text)
  local hash = redis.sha1hex(text)
  for i = 1, 4 do sum[i] = bit.bxor(sum[i], word(hash, 8 * i - 7)) end
end
local function flat(value)
  if type(value) ~= 'table' then return tostring(value) .. '|' end
  local parts = {}
  for i, each in ipairs(value) do parts[i] = flat(each) end
  return '(' .. table.concat(parts) .. ')'
end
local function ordered(list) for i, each in ipairs(list) do add(i .. ':' .. flat(each)) end end
local function finish()
  local hex = ''
  for i = 1, 4 do hex, sum[i] = hex .. bit.tohex(sum[i]), 0 end
  return hex
end
local fields, hasExpiredFields = {}, 0
if kind == 'string' then add(redis.call('GET', key))
elseif kind == 'list' then ordered(redis.call('LRANGE', key, 0, -1))
elseif kind == 'set' then
  fields = redis.call('SMEMBERS', key)
  for _, each in ipairs(fields) do add(each) end
  if redis.call('SCARD', key) ~= #fields then hasExpiredFields = 1 end
elseif kind == 'zset' then
  local members = redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
  if ARGV[2] == '1' then
    for i = 2, #members, 2 do members[i] = string.format('%.17g', tonumber(members[i])) end
  end
  ordered(members)
elseif kind == 'stream' then ordered(redis.call('XRANGE', key, '-', '+'))
elseif kind == 'hash' then
  fields = redis.call('HGETALL', key)
  for i = 1, #fields, 2 do add(#fields[i] .. ':' .. fields[i] .. fields[i + 1]) end
  if redis.call('HLEN', key) * 2 ~= #fields then hasExpiredFields = 1 end
elseif kind ~= 'none' then return {kind, false, redis.call('PTTL', key)}
end
local reply = {kind, finish(), redis.call('PTTL', key), hasExpiredFields}
if ARGV[1] ~= '1' then return reply end
local latest, hasPersistentField = -1, false
if kind == 'set' and not redis.pcall('SPEXPIRETIME', key, 'MEMBERS', 1, '')[1] then return reply end
for i = 1, #fields, kind == 'set' and 1 or 2 do
  local at = (kind == 'set' and redis.call('SPEXPIRETIME', key, 'MEMBERS', 1, fields[i]) or redis.call('HPEXPIRETIME', key, 'FIELDS', 1, fields[i]))[1]
  if at < 0 then hasPersistentField = true else add(string.format('%.0f:', at) .. fields[i]) end
  latest = math.max(latest, at)
end
if latest >= 0 then reply[5], reply[6] = finish(), hasPersistentField and -1 or latest end
return reply
`;

/**
 * The result of `buildKeyDigestCommand` for one key. An `unknown` value must never be treated as equal to
 * another value.
 */
export type KeyDigest =
  | { status: "absent" }
  /** The script cannot read this type (an array, a vector set, a module type), or it failed (`type` is null). */
  | { status: "unknown"; type: string | null }
  | {
      status: "known";
      type: string;
      digest: string;
      /** The remaining TTL, or -1 for a key without one. */
      ttlMs: number;
      /** The hash or set holds expired fields or members. Its length counts them, but no command reads them, so `digest` omits them. */
      hasExpiredFields: boolean;
      /** Present only with the option `fieldTtls`, and only if a hash field or a set member has a TTL. */
      fieldTtls?: NonNullable<SampledKey["fieldTtls"]>;
    };

interface DigestOptions {
  /** Also reads the TTLs of hash fields and set members. The server must support `HPEXPIRETIME` (Redis 7.4, Valkey 9.0). */
  fieldTtls?: boolean;
  /** Formats sorted set scores as Redis does before 7.2: `0.10000000000000001` instead of `0.1`. */
  longScores?: boolean;
}

/**
 * Builds the `EVAL` command that computes a key's digest. It may be part of a transaction. Parse its reply
 * with `parseKeyDigest` or `parseKeySample`.
 */
export function buildKeyDigestCommand(
  key: string | Buffer,
  { fieldTtls = false, longScores = false }: DigestOptions = {},
): [string, ...RedisArgument[]] {
  return ["EVAL", KEY_DIGEST_SCRIPT, "1", key, Number(fieldTtls), Number(longScores)];
}

/** Parses the reply of `buildKeyDigestCommand`. An error reply has the status `unknown`. */
export function parseKeyDigest(reply: unknown): KeyDigest {
  const [type, digest, ttlMs, expired, ttlDigest, lastExpiresAt]: unknown[] = Array.isArray(reply)
    ? reply
    : [];
  if (typeof type !== "string") return { status: "unknown", type: null };
  if (type === "none") return { status: "absent" };
  if (typeof digest !== "string" || typeof ttlMs !== "number") return { status: "unknown", type };
  const known = { status: "known", type, digest, ttlMs, hasExpiredFields: expired === 1 } as const;
  if (typeof ttlDigest !== "string" || typeof lastExpiresAt !== "number") return known;
  return { ...known, fieldTtls: { digest: ttlDigest, lastExpiresAt } };
}

/**
 * Converts a digest reply to a sample for a manifest. Returns null if the key is absent or its full value
 * cannot be read.
 *
 * @param now the server's time in ms
 */
export function parseKeySample(db: number, key: string, reply: unknown, now: number): SampledKey | null {
  const result = parseKeyDigest(reply);
  if (result.status !== "known" || result.hasExpiredFields) return null;
  const { type, digest, ttlMs, fieldTtls } = result;
  return { db, key, type, digest, expiresAt: ttlMs < 0 ? -1 : now + ttlMs, ...(fieldTtls && { fieldTtls }) };
}

/**
 * Returns up to `count` random keys of a database, excluding large ones. Leaves that database selected on the
 * connection.
 */
export async function pickRandomKeys(redis: RedisConnection, db: number, count: number): Promise<string[]> {
  await redis.call("SELECT", db);
  const commands = Array.from({ length: count }, () => ["RANDOMKEY"] as const);
  const found = (await redis.callPipelined(commands)).filter((key): key is string => typeof key === "string");
  // Skip names that are not valid UTF-8, because decoding them to a string has corrupted them.
  const keys = [...new Set(found)].filter(
    (key) => !key.includes("\uFFFD") && key.length <= MAX_KEY_NAME_LENGTH,
  );
  const sizes = await redis.callPipelined(keys.map((key) => ["MEMORY", "USAGE", key] as const));
  return keys.filter((_, i) => Number(sizes[i] ?? NaN) <= MAX_SAMPLE_BYTES);
}
