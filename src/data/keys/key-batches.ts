import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { VedetteError } from "../../base/errors.ts";
import { queryInfo, type RedisCommand, type RedisConnection } from "../../redis/connection.ts";
import { getMemoryInfo } from "../../redis/info.ts";
import { getUsableBytes, MAX_KEY_BYTES, type MasterMemory } from "./memory-policy.ts";

/** The number of keys in one pipeline. */
export const BATCH_KEYS = 500;
/** The memory of the values in one pipeline, in bytes. A larger key has a pipeline of its own. */
export const BATCH_BYTES = 1024 * 1024;
/** The timeout of one pipeline, in ms. */
export const BATCH_TIMEOUT_MS = 60_000;

/** A key that exists on a server. */
export interface StoredKey {
  name: Buffer;
  memoryBytes: number;
  /** Unix time in ms, or -1 without a TTL. */
  expiresAt: number;
}

/** Sends a pipeline, and returns strings as buffers and error replies as values. */
export function sendBatch(redis: RedisConnection, commands: RedisCommand[]): Promise<unknown[]> {
  return redis.callPipelinedBinary(commands, stretchTimeout(BATCH_TIMEOUT_MS));
}

/** Like `sendBatch`, but throws the first error reply. */
export async function sendBatchOrThrow(redis: RedisConnection, commands: RedisCommand[]): Promise<unknown[]> {
  const replies = await sendBatch(redis, commands);
  const error = replies.find((reply) => reply instanceof Error);
  if (error !== undefined) throw error;
  return replies;
}

/**
 * Evaluates a Lua expression for each `key` in the scratch server's selected database. One script costs this process
 * far less CPU than a command for each key.
 */
async function mapSourceKeys(
  scratch: RedisConnection,
  names: readonly Buffer[],
  expression: string,
): Promise<unknown[]> {
  const script = `local replies = {} for i, key in ipairs(KEYS) do replies[i] = ${expression} end return replies`;
  const [replies] = await sendBatchOrThrow(scratch, [["EVAL", script, names.length, ...names]]);
  return replies as unknown[];
}

/** Returns the `DUMP` payloads of keys in the scratch server, or null for a key that has expired. */
export async function dumpSourceKeys(
  scratch: RedisConnection,
  names: readonly Buffer[],
): Promise<(Buffer | null)[]> {
  return (await mapSourceKeys(scratch, names, "redis.call('DUMP', key)")) as (Buffer | null)[];
}

/** Returns the exact size and the expiry time of keys in the scratch server. Omits keys that have expired. */
export async function describeSourceKeys(
  scratch: RedisConnection,
  names: readonly Buffer[],
): Promise<StoredKey[]> {
  const expression = "{redis.call('PEXPIRETIME', key), redis.call('MEMORY', 'USAGE', key, 'SAMPLES', 0)}";
  const replies = (await mapSourceKeys(scratch, names, expression)) as unknown[][];
  return names.flatMap((name, i) => toStoredKey(name, replies[i]?.[0], replies[i]?.[1]) ?? []);
}

/**
 * Returns the size and expiry time of keys in the master's selected database, or null for a missing key. The size is
 * an estimate, because reading every element would block the master.
 */
export async function describeMasterKeys(
  master: RedisConnection,
  names: readonly Buffer[],
): Promise<(StoredKey | null)[]> {
  if (names.length === 0) return [];
  const [existing] = await sendBatchOrThrow(master, [["EXISTS", ...names]]);
  if (existing === 0) return names.map(() => null);
  const replies = await sendBatchOrThrow(
    master,
    names.flatMap((name): RedisCommand[] => [
      ["PEXPIRETIME", name],
      ["MEMORY", "USAGE", name, "SAMPLES", 100],
    ]),
  );
  return names.map((name, i) => toStoredKey(name, replies[2 * i], replies[2 * i + 1]));
}

function toStoredKey(name: Buffer, expiresAt: unknown, memoryBytes: unknown): StoredKey | null {
  const isMissing = expiresAt === -2 || typeof memoryBytes !== "number";
  return isMissing ? null : { name, memoryBytes, expiresAt: Number(expiresAt) };
}

/** Splits keys, in order, into groups of at most `maxBytes` and `maxKeys`. A larger key forms its own group. */
export function groupBySize<Key extends { memoryBytes: number }>(
  keys: readonly Key[],
  maxBytes: number,
  maxKeys = Infinity,
): Key[][] {
  const groups: Key[][] = [];
  let bytes = Infinity;
  for (const key of keys) {
    bytes += key.memoryBytes;
    if (bytes > maxBytes || groups.at(-1)?.length === maxKeys) {
      groups.push([]);
      bytes = key.memoryBytes;
    }
    groups.at(-1)?.push(key);
  }
  return groups;
}

/** The replies of an ordinary client are as large, so a full master is still read. */
const MIN_READ_BYTES = 64 * 1024;

/** Returns how many bytes of values may be read from the master at once. A reply counts toward `maxmemory` until it is sent, so it could evict keys. */
export async function getReadableBytes(master: RedisConnection): Promise<number> {
  const usableBytes = getUsableBytes(await readMasterMemory(master));
  return Math.min(MAX_KEY_BYTES, Math.max(MIN_READ_BYTES, usableBytes / 2));
}

/** Reads the master's memory usage and limit. Throws if either is unknown. */
export async function readMasterMemory(master: RedisConnection): Promise<MasterMemory> {
  const { usedBytes, uncountedBytes, maxBytes } = getMemoryInfo(await queryInfo(master, "memory"));
  if (usedBytes === null || maxBytes === null)
    throw new VedetteError(`INFO ${master.host}:${master.port}: the reply lacks used_memory or maxmemory`);
  return { usedBytes: usedBytes - (uncountedBytes ?? 0), maxBytes };
}
