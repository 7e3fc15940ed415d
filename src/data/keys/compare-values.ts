import type { RedisCommand, RedisConnection } from "../../redis/connection.ts";
import { buildKeyDigestCommand, parseKeyDigest } from "../scratch/key-digest.ts";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { BATCH_TIMEOUT_MS, dumpSourceKeys, sendBatch, sendBatchOrThrow } from "./key-batches.ts";

/** A scratch server, and its database for the values that it compares. */
interface ComparingServer {
  scratch: RedisConnection;
  workDb: number;
}

/** How a value on the master compares with the source's. `unknown` must never be treated as `equal`. */
export type ValueComparison = "equal" | "different" | "unknown";

/**
 * A Lua script that returns a digest of a stream's consumer groups, which the digest of its entries omits. Idle times
 * and delivery counts differ between a master and its replicas, so they are left out.
 */
const STREAM_GROUPS_SCRIPT = `
if redis.call('TYPE', KEYS[1]).ok ~= 'stream' then return '' end
local groups = {}
for i, group in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do
  local name, lastDeliveredId = group[2], group[8]
  groups[i] = {name, lastDeliveredId, redis.call('XPENDING', KEYS[1], name)}
end
return redis.sha1hex(cjson.encode(groups))
`;

/**
 * Compares the values of keys in the database `db`, which must be selected on both connections.
 *
 * Equal `DUMP` payloads prove equality, but different ones prove nothing: they depend on the encoding and the hash
 * order. The master's value is then loaded into the scratch server, which computes both digests. The master runs no
 * script, and the two servers' versions cannot affect the result.
 */
export async function compareValues(
  source: ComparingServer,
  master: RedisConnection,
  db: number,
  names: readonly Buffer[],
): Promise<ValueComparison[]> {
  const dumps = names.map((name): RedisCommand => ["DUMP", name]);
  return comparePayloads(source, db, names, await sendBatchOrThrow(master, dumps));
}

/** Like `compareValues`, for the master's `DUMP` payloads. */
export async function comparePayloads(
  { scratch, workDb }: ComparingServer,
  db: number,
  names: readonly Buffer[],
  current: readonly unknown[],
): Promise<ValueComparison[]> {
  const saved = await dumpSourceKeys(scratch, names);
  const results = names.map((): ValueComparison => "unknown");
  const undecided = names.flatMap((name, index) => {
    const [one, payload] = [saved[index], current[index]];
    if (!Buffer.isBuffer(one) || !Buffer.isBuffer(payload)) return []; // deleted or expired just now
    if (!one.equals(payload)) return [{ name, index, payload, copy: `value:${index}` }];
    results[index] = "equal";
    return [];
  });
  if (undecided.length === 0) return results;
  const copies = undecided.map(({ copy }) => copy);
  await scratch.call("SELECT", workDb);
  // A payload that the scratch server cannot load leaves no copy, and so no digest.
  await sendBatch(
    scratch,
    undecided.map(({ copy, payload }) => ["RESTORE", copy, 0, payload]),
  );
  const currentDigests = await computeDigests(scratch, copies);
  await sendBatchOrThrow(scratch, [
    ["DEL", ...copies],
    ["SELECT", db],
  ]);
  const savedDigests = await computeDigests(
    scratch,
    undecided.map(({ name }) => name),
  );
  for (const [i, { index }] of undecided.entries())
    results[index] = compareDigests(savedDigests[i], currentDigests[i]);
  return results;
}

/** `content` is null for a type that the digest script cannot read. */
type ValueDigest = { type: string; content: string | null } | null;

async function computeDigests(
  scratch: RedisConnection,
  names: readonly (string | Buffer)[],
): Promise<ValueDigest[]> {
  const [fieldTtlCommand] = (await scratch.call("COMMAND", "INFO", "HPEXPIRETIME")) as unknown[];
  const replies = await scratch.callPipelined(
    names.flatMap((name): RedisCommand[] => [
      buildKeyDigestCommand(name, { fieldTtls: fieldTtlCommand !== null }),
      ["EVAL", STREAM_GROUPS_SCRIPT, 1, name],
    ]),
    stretchTimeout(BATCH_TIMEOUT_MS),
  );
  return names.map((_, i) => {
    const [value, groups] = [parseKeyDigest(replies[2 * i]), replies[2 * i + 1]];
    if (value.status === "absent" || value.type === null) return null;
    const isKnown = value.status === "known" && typeof groups === "string";
    return {
      type: value.type,
      content: isKnown ? `${value.digest} ${value.fieldTtls?.digest ?? ""} ${groups}` : null,
    };
  });
}

function compareDigests(one: ValueDigest = null, other: ValueDigest = null): ValueComparison {
  if (one === null || other === null) return "unknown";
  if (one.type !== other.type) return "different";
  if (one.content === null || other.content === null) return "unknown";
  return one.content === other.content ? "equal" : "different";
}
