import { describeError } from "../../../base/errors.ts";
import { escapeName } from "../../../base/untrusted-names.ts";
import { getDataBytes, MAX_LARGE_KEYS, type KeyGroup, type LargeKey } from "../../../cluster/key-census.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import { getKeyspaceInfo, getMemoryInfo, getMemoryOverheadInfo } from "../../../redis/info.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { KeyGrouper, type MeasuredKey } from "../../../cluster/key-groups/key-grouper.ts";

/** One call blocks the node for about 1 ms. */
const KEYS_PER_CALL = 250;
const CALL_TIMEOUT_MS = 30_000;
/** Smaller keys are not listed by name. They are never the cause, and their names may be secret. */
const LARGE_KEY_BYTES = 256 * 1024;

/**
 * Measures the keys of one `SCAN` step, and returns the next cursor and one string with a record for each key. That is
 * several times faster than a reply for each command. None of the commands changes a key's idle time or LFU counter.
 *
 * `MEMORY USAGE` estimates a collection from 5 elements, so a large one is measured again with more, as far as
 * that keeps the call short.
 */
const MEASURE_KEYS_SCRIPT = `
local reply, records = redis.call('SCAN', ARGV[1], 'COUNT', ARGV[2]), {}
local large = 0
for _, key in ipairs(reply[2]) do
  local bytes = redis.call('MEMORY', 'USAGE', key)
  if bytes then
    if bytes >= ${LARGE_KEY_BYTES} then
      large = large + 1
      bytes = redis.call('MEMORY', 'USAGE', key, 'SAMPLES', large <= 3 and '5000' or '100')
    end
    local name = #key > 255 and string.sub(key, 1, 255) or key
    local hasTtl = redis.call('PTTL', key) == -1 and 0 or 1
    records[#records + 1] = struct.pack('<dBsBc0', bytes, hasTtl, redis.call('TYPE', key).ok, #name, name)
  end
end
return {reply[1], table.concat(records)}`;

export interface KeyScanOptions {
  /** Unless this is true, the scan stops as soon as the node is not a connected replica. */
  mayRunOnMaster: boolean;
  /**
   * Called after each step. The scan waits for it, and stops if it returns a reason.
   * @param stepMs how long the step took
   */
  onStep(progress: { keys: number; totalKeys: number; stepMs: number }): Promise<string | null>;
}

export interface KeyScanResult {
  keys: number;
  keyBytes: number;
  /** The most memory that the node's data took at the start or the end. See `getDataBytes`. */
  dataBytes: number;
  /** Why the scan ended early, or null if it has read every key. */
  stopReason: string | null;
  /** All groups, largest first. */
  groups: KeyGroup[];
  /** Largest first. */
  largeKeys: LargeKey[];
}

/**
 * Measures every key of a node with a read-only script. An error of the node or the connection ends the scan, and
 * becomes its `stopReason`. `SCAN` can return a key twice while the node shrinks its table, which then counts twice.
 *
 * @param redis a connection of its own, because the scan selects each database
 */
export async function scanKeys(redis: RedisConnection, options: KeyScanOptions): Promise<KeyScanResult> {
  const grouper = new KeyGrouper();
  const totals = { keys: 0, keyBytes: 0, totalKeys: 0 };
  let largest: MeasuredKey[] = [];
  const addKey = (key: MeasuredKey) => {
    grouper.add(key);
    totals.keys++;
    totals.keyBytes += key.bytes;
    if (key.bytes < LARGE_KEY_BYTES) return;
    largest = [...largest, key].sort((one, other) => other.bytes - one.bytes).slice(0, MAX_LARGE_KEYS);
  };
  let dataBytes = 0;
  const measureData = async () => {
    const info = await queryInfo(redis, "memory");
    dataBytes = Math.max(
      dataBytes,
      getDataBytes(getMemoryInfo(info).usedBytes ?? 0, getMemoryOverheadInfo(info)),
    );
  };
  const scanDatabases = async (): Promise<string | null> => {
    await measureData();
    const keyCounts = Object.entries(getKeyspaceInfo(await queryInfo(redis, "keyspace")));
    totals.totalKeys = keyCounts.reduce((sum, [, count]) => sum + count, 0);
    for (const database of keyCounts.map(([name]) => Number(name.slice("db".length)))) {
      await redis.call("SELECT", database);
      let cursor = "0";
      do {
        const startedAt = performance.now();
        const step = await readStep(redis, cursor);
        parseRecords(step.records, database, addKey);
        cursor = step.cursor;
        const stopReason =
          (options.mayRunOnMaster ? null : step.roleProblem) ??
          (await options.onStep({ ...totals, stepMs: performance.now() - startedAt }));
        if (stopReason !== null) return stopReason;
      } while (cursor !== "0");
    }
    await measureData();
    return null;
  };
  const stopReason = await scanDatabases().catch((error: unknown) => {
    if (error instanceof RedisError) return describeError(error);
    throw error;
  });
  const groups = grouper.listGroups();
  const largeKeys = largest.map((key) => ({
    ...key,
    name: escapeName(Buffer.from(key.name, "latin1")),
    pattern: grouper.findPattern(key),
  }));
  return { keys: totals.keys, keyBytes: totals.keyBytes, dataBytes, stopReason, groups, largeKeys };
}

async function readStep(redis: RedisConnection, cursor: string) {
  const replies = await redis.callPipelinedBinary(
    [["EVAL_RO", MEASURE_KEYS_SCRIPT, 0, cursor, KEYS_PER_CALL], ["ROLE"]],
    CALL_TIMEOUT_MS,
  );
  const [[nextCursor, records] = [], [role, , , link] = []] = replies.map((reply): unknown[] => {
    if (Array.isArray(reply)) return reply;
    throw reply;
  });
  if (!Buffer.isBuffer(records)) throw new TypeError("the key census script returned no records");
  const roleProblem =
    String(role) === "master"
      ? "the node was promoted"
      : String(link) === "connected"
        ? null
        : "the replica lost its master";
  return { cursor: String(nextCursor), records, roleProblem };
}

function parseRecords(records: Buffer, database: number, onKey: (key: MeasuredKey) => void): void {
  for (let offset = 0; offset < records.length;) {
    const typeEnd = records.indexOf(0, offset + 9);
    const nameEnd = typeEnd + 2 + records.readUInt8(typeEnd + 1);
    onKey({
      database,
      bytes: records.readDoubleLE(offset),
      hasTtl: records[offset + 8] === 1,
      type: records.toString("latin1", offset + 9, typeEnd),
      name: records.toString("latin1", typeEnd + 2, nameEnd),
    });
    offset = nameEnd;
  }
}
