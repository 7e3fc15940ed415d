import { describeError } from "../../../base/errors.ts";
import { escapeKeyName } from "../../../base/untrusted-names.ts";
import {
  getDataBytes,
  MAX_LARGE_KEYS,
  type KeyGroup,
  type LargeKey,
} from "../../../cluster/key-groups/key-census.ts";
import { KeyGrouper } from "../../../cluster/key-groups/key-grouper.ts";
import { queryInfo, type RedisCommand, type RedisConnection } from "../../../redis/connection.ts";
import { getKeyspaceInfo, getMemoryInfo, hasExpiringFields, type ParsedInfo } from "../../../redis/info.ts";
import { getMemoryOverheadInfo } from "../../../redis/memory-overhead.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { JobSampler } from "./job-sampler.ts";
import {
  buildMeasureCommand,
  FIRST_KEY_COUNT,
  LARGE_KEY_BYTES,
  parseKeyRecords,
  selectNextKeyCount,
  type ScannedKey,
} from "./measure-keys.ts";

const CALL_TIMEOUT_MS = 30_000;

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
  let largest: (ScannedKey & { escapedName: string })[] = [];
  const addKey = (key: ScannedKey, records: Buffer) => {
    grouper.add(key);
    totals.keys++;
    totals.keyBytes += key.bytes;
    if (key.bytes < LARGE_KEY_BYTES || key.bytes <= (largest[MAX_LARGE_KEYS - 1]?.bytes ?? 0)) return;
    const escapedName = escapeKeyName(records.subarray(key.nameStart, key.nameEnd));
    largest = [...largest, { ...key, escapedName }]
      .sort((one, other) => other.bytes - one.bytes)
      .slice(0, MAX_LARGE_KEYS);
  };
  let dataBytes = 0;
  let jobs = new JobSampler(0);
  const scanDatabases = async (): Promise<string | null> => {
    const info = await queryInfo(redis);
    dataBytes = measureData(info);
    jobs = new JobSampler(dataBytes);
    const keyCounts = getKeyspaceInfo(info);
    totals.totalKeys = Object.values(keyCounts).reduce((sum, count) => sum + count, 0);
    // Reading a hash's fields must not change its idle time. Redis 7.0 lacks the command, so its error is ignored.
    await redis.callPipelined([["CLIENT", "NO-TOUCH", "ON"]]);
    for (const name of Object.keys(keyCounts)) {
      const database = Number(name.slice("db".length));
      await redis.call("SELECT", database);
      const hasFieldTtls = hasExpiringFields(info, name);
      let [cursor, count] = ["0", FIRST_KEY_COUNT];
      do {
        const startedAt = performance.now();
        const step = await readStep(redis, buildMeasureCommand(cursor, count, hasFieldTtls));
        const keys = parseKeyRecords(step.records, database);
        for (const key of keys) addKey(key, step.records);
        await jobs.sample(redis, keys, step.records);
        [cursor, count] = [step.cursor, selectNextKeyCount(count, keys, hasFieldTtls)];
        const stopReason =
          (options.mayRunOnMaster ? null : step.roleProblem) ??
          (await options.onStep({ ...totals, stepMs: performance.now() - startedAt }));
        if (stopReason !== null) return stopReason;
      } while (cursor !== "0");
    }
    dataBytes = Math.max(dataBytes, measureData(await queryInfo(redis)));
    return null;
  };
  const stopReason = await scanDatabases().catch((error: unknown) => {
    if (error instanceof RedisError) return describeError(error);
    throw error;
  });
  const groups = jobs.annotate(grouper.listGroups(), grouper);
  const largeKeys = largest.map((key): LargeKey => {
    const { database, type, bytes, bytesWithoutTtl, escapedName: name } = key;
    return {
      database,
      name,
      pattern: grouper.findPattern(key),
      type,
      bytes,
      hasTtl: bytesWithoutTtl < bytes / 2,
    };
  });
  return { keys: totals.keys, keyBytes: totals.keyBytes, dataBytes, stopReason, groups, largeKeys };
}

const measureData = (info: ParsedInfo): number =>
  getDataBytes(getMemoryInfo(info).usedBytes ?? 0, getMemoryOverheadInfo(info));

async function readStep(redis: RedisConnection, command: RedisCommand) {
  const replies = await redis.callPipelinedBinary([command, ["ROLE"]], CALL_TIMEOUT_MS);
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
