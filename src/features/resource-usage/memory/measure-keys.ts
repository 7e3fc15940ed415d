import { MAX_COMPLETE_NAME_BYTES, PATTERN_SOURCE } from "../../../base/untrusted-names.ts";
import type { MeasuredKey } from "../../../cluster/key-groups/key-grouper.ts";
import type { RedisCommand } from "../../../redis/connection.ts";

/** Smaller keys are not listed by name. They are never the cause, and their names may be secret. */
export const LARGE_KEY_BYTES = 256 * 1024;
/** `MEMORY USAGE` measures this many elements. With its default of 5, it can skip the one large field of every hash. */
const EXACT_ELEMENTS = 2_000;
const SAMPLED_FIELDS = 10;

/** These limits keep one call at a few ms. */
const MAX_PER_CALL = { keys: 250, elements: 10_000 };
/** The number of keys in a database's first call. */
export const FIRST_KEY_COUNT = MAX_PER_CALL.elements / EXACT_ELEMENTS;
/** An element that `MEMORY USAGE` must visit takes at least this much memory, in bytes. */
const MIN_ELEMENT_BYTES = 32;
/** Each command copies the name. This many bytes of it take as long as one element. */
const NAME_BYTES_PER_ELEMENT = 25;
/** Sampling the fields of a small hash walks through it several times. */
const FIELD_SAMPLING_FACTOR = 5;

/**
 * Measures the keys of one `SCAN` step, and returns the next cursor and one string with a record for each key. That is
 * several times faster than a reply for each command.
 *
 * Each `MEMORY USAGE` goes with exactly two lookups that hit, which the hit rate relies on (see `render/monitoring/census-commands.ts`).
 * `SCAN` returns no expired key.
 */
const MEASURE_KEYS_SCRIPT = `
local function shorten(key, head, tail, filler)
  if #key <= head + #filler + tail then return key end
  return string.sub(key, 1, head) .. filler .. string.sub(key, -tail)
end
local function sampleFieldTtls(key)
  redis.call('MEMORY', 'USAGE', key, 'SAMPLES', '1')
  local fields, expiring = redis.call('HRANDFIELD', key, ${SAMPLED_FIELDS}), 0
  if #fields == 0 then fields = {''} end
  for _, ttl in ipairs(redis.call('HPTTL', key, 'FIELDS', #fields, unpack(fields))) do
    if ttl ~= -1 then expiring = expiring + 1 end
  end
  return math.floor(100 * expiring / #fields)
end
local reply, records = redis.call('SCAN', ARGV[1], 'COUNT', ARGV[2]), {}
for _, key in ipairs(reply[2]) do
  local bytes = redis.call('MEMORY', 'USAGE', key, 'SAMPLES', '${EXACT_ELEMENTS}')
  if bytes then
    local type, hasTtl = redis.call('TYPE', key).ok, redis.call('PTTL', key) ~= -1
    local fieldPercent = ARGV[3] == '1' and type == 'hash' and not hasTtl and sampleFieldTtls(key) or 0
    local name = bytes >= ${LARGE_KEY_BYTES}
      and shorten(key, ${MAX_COMPLETE_NAME_BYTES}, ${MAX_COMPLETE_NAME_BYTES}, '')
      or shorten(key, ${PATTERN_SOURCE.head}, ${PATTERN_SOURCE.tail}, '${PATTERN_SOURCE.filler}')
    records[#records + 1] = struct.pack('<dBBI4sI4c0', bytes, hasTtl and 1 or 0, fieldPercent, #key, type, #name, name)
  end
end
return {reply[1], table.concat(records)}`;

/** A measured key, and where its name is in the reply. The middle of a long name is missing. */
export interface ScannedKey extends MeasuredKey {
  /** The length of the complete name. */
  nameBytes: number;
  nameStart: number;
  nameEnd: number;
}

/**
 * Returns the command that measures about `count` keys from `cursor` on.
 * @param hasExpiringFields true if the database has a hash with expiring fields
 */
export function buildMeasureCommand(cursor: string, count: number, hasExpiringFields: boolean): RedisCommand {
  return ["EVAL_RO", MEASURE_KEYS_SCRIPT, 0, cursor, count, Number(hasExpiringFields)];
}

/** Parses the records in the reply to `buildMeasureCommand`. */
export function parseKeyRecords(records: Buffer, database: number): ScannedKey[] {
  const keys: ScannedKey[] = [];
  for (let offset = 0; offset < records.length;) {
    const bytes = records.readDoubleLE(offset);
    const bytesWithFieldTtl = Math.round((bytes * records.readUInt8(offset + 9)) / 100);
    const typeEnd = records.indexOf(0, offset + 14);
    const nameStart = typeEnd + 5;
    const nameEnd = nameStart + records.readUInt32LE(typeEnd + 1);
    keys.push({
      database,
      bytes,
      bytesWithoutTtl: records[offset + 8] === 1 ? 0 : bytes - bytesWithFieldTtl,
      bytesWithFieldTtl,
      type: records.toString("latin1", offset + 14, typeEnd),
      name: records.toString("utf8", nameStart, nameEnd),
      nameBytes: records.readUInt32LE(offset + 10),
      nameStart,
      nameEnd,
    });
    offset = nameEnd;
  }
  return keys;
}

/** Returns how many keys the next call measures. `SCAN` returns keys in random order, so they resemble the last ones. */
export function selectNextKeyCount(
  count: number,
  keys: readonly ScannedKey[],
  hasExpiringFields: boolean,
): number {
  let elements = 1;
  for (const { type, bytes, nameBytes } of keys) {
    const factor = type === "string" ? 0 : type === "hash" && hasExpiringFields ? FIELD_SAMPLING_FACTOR : 1;
    elements +=
      Math.min(EXACT_ELEMENTS, (factor * bytes) / MIN_ELEMENT_BYTES) + nameBytes / NAME_BYTES_PER_ELEMENT;
  }
  const affordable = (Math.max(1, keys.length) * MAX_PER_CALL.elements) / elements;
  return Math.ceil(Math.min(MAX_PER_CALL.keys, 1.5 * count, affordable));
}
