import { VedetteError } from "../../base/errors.ts";
import type { RedisArgument, RedisConnection } from "../../redis/connection.ts";
import type { RedisCommandTable } from "../../redis/command-table.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import { AofScanner } from "../../data/commands/aof-scanner.ts";
import { KEY_DIGEST_SCRIPT, parseKeyDigest, buildKeyDigestCommand } from "../../data/scratch/key-digest.ts";
import type { Context } from "../../engine/context.ts";
import { isDataCommand } from "../../data/commands/locate-divergence.ts";
import { scanBacklog, fetchReplicationInfo, type BacklogSourceNode } from "./record-divergence.ts";
import { findAffectedKeys } from "./written-keys.ts";
import { parseKeyId } from "../../data/commands/command-keys.ts";

/** Larger values get no digest, because reading them would block the server. */
const MAX_DIGEST_VALUE_BYTES = 64 * 1024;
const BATCH_SIZE = 200;
const QUERY_TIMEOUT_MS = 30_000;
/** The state of a key that does not exist. */
export const ABSENT = "absent";

/**
 * A Lua script that returns a digest of the state that `buildKeyDigestCommand` does not cover: the key's
 * expiry time, the expiry times of hash fields and set members, and the consumer groups of a stream. It omits idle times,
 * which change without a write.
 */
const METADATA_DIGEST_SCRIPT = `
local key, kind = KEYS[1], redis.call('TYPE', KEYS[1]).ok
local parts = {cjson.encode(redis.call('PTTL', key) == -1 or redis.call('PEXPIRETIME', key))}
local names = ({hash = {'HKEYS', 'HPEXPIRETIME', 'FIELDS'}, set = {'SMEMBERS', 'SPEXPIRETIME', 'MEMBERS'}})[kind]
if names then
  for _, field in ipairs(redis.call(names[1], key)) do
    local reply = redis.pcall(names[2], key, names[3], 1, field)
    if reply.err and string.find(reply.err, 'Unknown') then break end -- no field TTLs on this server
    if reply.err then return reply end
    if reply[1] ~= -1 then parts[#parts + 1] = cjson.encode({field, reply[1]}) end
  end
elseif kind == 'stream' then
  for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
    local name, lastDeliveredId = group[2], group[8]
    parts[#parts + 1] = cjson.encode({name, lastDeliveredId, redis.call('XPENDING', key, name)})
  end
end
table.sort(parts)
return redis.sha1hex(table.concat(parts))
`;

/** A Lua script that combines the size check and both digests of `fetchKeyStates`. */
const KEY_STATE_SCRIPT = `
local size = redis.call('MEMORY', 'USAGE', KEYS[1])
if not size then return {{'none'}} end
if size > ${MAX_DIGEST_VALUE_BYTES} then return {} end
return {(function() ${KEY_DIGEST_SCRIPT} end)(), (function() ${METADATA_DIGEST_SCRIPT} end)()}
`;

/** Returns the command that reads the state of one key in the current database, for use inside a transaction. */
export function buildKeyStateCommand(key: Buffer): [string, ...RedisArgument[]] {
  return ["EVAL", KEY_STATE_SCRIPT, 1, key];
}

/**
 * Parses the reply to `buildKeyStateCommand` into a key state in the format of `fetchKeyStates`. Returns null
 * (unknown) for an error reply.
 */
export function parseKeyStateReply(reply: unknown): string | null {
  return Array.isArray(reply) ? parseKeyState(reply[0], reply[1]) : null;
}

/**
 * Returns true if two results of `fetchKeyStates` show that a key is unchanged. An unknown state is not equal
 * to any state, including itself.
 */
export function isKeyUnchanged(before: string | null | undefined, now: string | null | undefined): boolean {
  return typeof before === "string" && before === now;
}

/**
 * Returns the state of each key: a digest of its value and TTLs that is the same on every server, `absent`,
 * or null if the state is unknown (a large value, a type without a digest, or an error). Changes the
 * connection's selected database.
 */
export async function fetchKeyStates(
  redis: RedisConnection,
  ids: readonly string[],
): Promise<Map<string, string | null>> {
  const states = new Map<string, string | null>();
  for (let start = 0; start < ids.length; start += BATCH_SIZE) {
    const batch = ids.slice(start, start + BATCH_SIZE).map((id) => ({ id, ...parseKeyId(id) }));
    const replies = await redis.callPipelined(
      batch.flatMap(({ db, name: key }) => [["SELECT", db] as const, ["MEMORY", "USAGE", key] as const]),
      QUERY_TIMEOUT_MS,
    );
    // After a failed SELECT, the reply is about a key in another database.
    const sizes = batch.map((_, i) => (replies[2 * i] === "OK" ? replies[2 * i + 1] : undefined));
    const small = batch.filter((_, i) => typeof sizes[i] === "number" && sizes[i] <= MAX_DIGEST_VALUE_BYTES);
    for (const [i, { id }] of batch.entries()) states.set(id, sizes[i] === null ? ABSENT : null);
    const digests = await redis.callPipelined(
      small.flatMap(({ db, name: key }) => [
        ["SELECT", db] as const,
        buildKeyDigestCommand(key),
        ["EVAL", METADATA_DIGEST_SCRIPT, 1, key] as const,
      ]),
      QUERY_TIMEOUT_MS,
    );
    for (const [i, { id }] of small.entries())
      states.set(id, parseKeyState(digests[3 * i + 1], digests[3 * i + 2]));
  }
  return states;
}

function parseKeyState(valueReply: unknown, metadataReply: unknown): string | null {
  const value = parseKeyDigest(valueReply);
  if (value.status === "absent") return ABSENT;
  if (value.status === "unknown" || typeof metadataReply !== "string") return null;
  return `${value.type} ${value.digest} ${metadataReply}`;
}

/**
 * Returns the keys that were modified since the failover, or null if a command such as `FLUSHALL` may have
 * changed any key.
 *
 * @param source the node whose replication backlog is read
 * @param offset the replication offset of the divergence point
 * @throws if the backlog does not reach back to that offset
 */
export async function findKeysWrittenSince(
  ctx: Context,
  source: BacklogSourceNode,
  offset: number,
  table: RedisCommandTable,
): Promise<Set<string> | null> {
  const { replId, masterOffset } = getReplicationInfo(await fetchReplicationInfo(ctx, source.node));
  let written: Set<string> | null = new Set();
  const scan = new AofScanner({
    maxArgBytes: MAX_DIGEST_VALUE_BYTES,
    onCommand: ({ db, argv }) => {
      const keys = isDataCommand({ argv }) ? findAffectedKeys(table, { db: db ?? 0, argv }) : [];
      if (keys === null) written = null;
      else for (const key of keys) written?.add(key);
    },
  });
  const until = (masterOffset ?? 0) + 1;
  await scanBacklog(scan, ctx, source, { replId: replId ?? "", from: offset + 1, until });
  if (scan.parseError !== null)
    throw new VedetteError(`reading the backlog of ${source.node}: ${scan.parseError}`);
  return written;
}
