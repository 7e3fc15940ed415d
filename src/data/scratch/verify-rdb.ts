import { createHash } from "node:crypto";
import { describeError } from "../../base/errors.ts";
import type { Context } from "../../engine/context.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getMemoryInfo, getServerInfo } from "../../redis/info.ts";
import {
  sumKeyCounts,
  type ExpectedContents,
  type KeyCounts,
  type SampledKey,
  type BackupVerification,
} from "../catalog/backup-manifest.ts";
import { getReplicationOffset, parseKeyCounts } from "../catalog/key-counts.ts";
import { selectSharedDataLoadingSettings } from "./load-settings.ts";
import { parseKeyDigest, buildKeyDigestCommand, type KeyDigest } from "./key-digest.ts";
import { computeLoadFingerprint } from "./load-fingerprint.ts";
import { DataLoadRejectedError, withScratchServer, type ScratchServerOptions } from "./scratch-server.ts";

/** The tolerance for comparing expiry times, in ms. Servers before Redis 7 report only the remaining TTL. */
const TTL_TOLERANCE_MS = 1_000;

export interface VerifyRdbRequest {
  expected: ExpectedContents;
  /** The source's memory usage, in bytes. */
  memoryBytes: number;
  /** If set, computes a digest of all keys, and compares it with `digest` unless that is null. */
  full: { digest: string | null } | null;
}

export interface VerifyRdbResult {
  verified: BackupVerification;
  /** The source's replication offset as recorded in the RDB file; null if it has none. */
  offset: number | null;
  /** The memory usage of the server that loaded the RDB file, in bytes; 0 if loading failed. */
  memoryBytes: number;
  /** The key counts in the RDB file; null if the server could not load it. */
  counts: KeyCounts | null;
}

/**
 * Loads an RDB file into a scratch server and compares it with the contents of its source. Throws if memory
 * is insufficient or no server can be started.
 */
export async function verifyRdb(
  ctx: Context,
  options: ScratchServerOptions,
  request: VerifyRdbRequest,
): Promise<VerifyRdbResult> {
  const startedAt = ctx.clock.monotonic();
  const at = new Date(ctx.clock.now()).toISOString();
  const comparison = await withScratchServer(
    ctx,
    { ...options, memoryBytes: request.memoryBytes },
    async (redis) => {
      const compared = await compareWithExpected(ctx, redis, request);
      const server = getServerInfo(await queryInfo(redis, "server"));
      const settings = options.settings ?? selectSharedDataLoadingSettings(ctx.topology.redis.nodes);
      const fingerprint = computeLoadFingerprint(server, settings, request.expected);
      return { ...compared, load: { fingerprint, memoryBytes: compared.memoryBytes } };
    },
  ).catch((error: unknown) => {
    if (options.signal.aborted || !(error instanceof DataLoadRejectedError)) throw error;
    const emptyResult = { keys: {}, samples: 0, digest: null, offset: null, memoryBytes: 0, counts: null };
    return { problems: [error.message], ...emptyResult };
  });
  const { offset, memoryBytes, counts, ...result } = comparison;
  const ms = Math.round(ctx.clock.monotonic() - startedAt);
  return { verified: { ok: result.problems.length === 0, at, ...result, ms }, offset, memoryBytes, counts };
}

/** Compares the data in a scratch server with the contents of its source. Changes the selected database. */
export async function compareWithExpected(
  ctx: Context,
  redis: RedisConnection,
  { expected, full }: VerifyRdbRequest,
): Promise<
  Pick<BackupVerification, "problems" | "keys" | "samples" | "digest"> & Omit<VerifyRdbResult, "verified">
> {
  const info = await queryInfo(redis);
  const counts = parseKeyCounts(info);
  const { keys, expires } = counts;
  const problems = [
    ...describeCountMismatches("keys", expected.keys, keys),
    ...describeCountMismatches("keys with a TTL", expected.expires, expires),
  ];
  const now = ctx.clock.now();
  const comparable = expected.samples.filter(({ expiresAt }) => expiresAt === -1 || expiresAt > now + 60_000);
  let samples = 0;
  for (const sample of comparable) {
    const mismatches = await compareSample(redis, sample);
    if (mismatches === null) continue;
    samples += 1;
    problems.push(...mismatches);
  }
  const digest = full === null ? null : await computeFullDigest(redis, counts);
  if (digest !== null && full?.digest != null && digest !== full.digest)
    problems.push("the digest of all keys does not match");
  const memoryBytes = getMemoryInfo(info).usedBytes ?? 0;
  return { problems, keys, samples, digest, offset: getReplicationOffset(info), memoryBytes, counts };
}

function describeCountMismatches(
  label: string,
  expected: Record<string, number>,
  actual: Record<string, number>,
): string[] {
  const names = [...new Set([...Object.keys(expected), ...Object.keys(actual)])].toSorted();
  return names
    .filter((db) => (expected[db] ?? 0) !== (actual[db] ?? 0))
    .map((db) => `${db}: ${actual[db] ?? 0} ${label}, but the source had ${expected[db] ?? 0}`);
}

/**
 * Returns the mismatches for a sampled key, or null if it cannot be compared because hash fields have expired
 * since the backup.
 */
async function compareSample(redis: RedisConnection, expected: SampledKey): Promise<string[] | null> {
  await redis.call("SELECT", expected.db);
  const command = buildKeyDigestCommand(expected.key, { fieldTtls: expected.fieldTtls !== undefined });
  const [reply, time] = await redis.callPipelined([command, ["TIME"]]);
  const [seconds, micros] = time as [string, string];
  const actual = parseKeyDigest(reply);
  const name = `key ${JSON.stringify(expected.key)} in db${expected.db}`;
  if (actual.status === "absent") return [`${name} is missing`];
  if (actual.type !== null && actual.type !== expected.type)
    return [`${name} has type ${actual.type}, expected ${expected.type}`];
  if (actual.status === "unknown") return [`${name} could not be read: ${describeError(reply)}`];
  if (actual.hasExpiredFields) return null;
  if (actual.digest !== expected.digest && !(await hasSameLongScores(redis, expected)))
    return [`${name} has a different value`];
  if (actual.fieldTtls?.digest !== expected.fieldTtls?.digest) return [`${name} has different field TTLs`];
  const expiresAt = Number(seconds) * 1000 + Number(micros) / 1000 + actual.ttlMs;
  const hasSameTtl =
    actual.ttlMs < 0
      ? expected.expiresAt === -1
      : Math.abs(expiresAt - expected.expiresAt) < TTL_TOLERANCE_MS;
  return hasSameTtl ? [] : [`${name} has a different TTL`];
}

/** Returns true if a sorted set matches a sample from Redis before 7.2, which formats scores differently. */
async function hasSameLongScores(
  redis: RedisConnection,
  { key, type, digest }: SampledKey,
): Promise<boolean> {
  if (type !== "zset") return false;
  const actual = parseKeyDigest(await redis.call(...buildKeyDigestCommand(key, { longScores: true })));
  return actual.status === "known" && actual.digest === digest;
}

/**
 * Computes a digest of all keys that cannot expire. Combines them with XOR, which needs neither ordering nor
 * extra memory.
 */
async function computeFullDigest(redis: RedisConnection, counts: KeyCounts): Promise<string> {
  const options = { fieldTtls: sumKeyCounts(counts.hashesWithFieldTtls) > 0, longScores: true };
  const sum = Buffer.alloc(16);
  for (const db of Object.keys(counts.keys)) {
    await redis.call("SELECT", db.slice(2));
    let cursor = "0";
    do {
      const [next, keys] = (await redis.call("SCAN", cursor, "COUNT", 500)) as [string, string[]];
      const replies = await redis.callPipelined(
        keys.map((key) => buildKeyDigestCommand(key, options)),
        60_000,
      );
      keys.forEach((key, i) => {
        if (replies[i] instanceof Error) throw replies[i];
        const found = parseKeyDigest(replies[i]);
        if (isStable(found)) xorHashInto(sum, `${db}|${key}|${found.type}|${found.digest}`);
      });
      cursor = next;
    } while (cursor !== "0");
  }
  return sum.toString("hex");
}

/** Returns true if a key's digest cannot change over time. The server hides expired keys and fields. */
function isStable(key: KeyDigest): key is Extract<KeyDigest, { status: "known" }> {
  return key.status === "known" && key.ttlMs < 0 && !key.hasExpiredFields && key.fieldTtls === undefined;
}

function xorHashInto(sum: Buffer, text: string): void {
  const hash = createHash("md5").update(text).digest();
  for (let i = 0; i < sum.length; i++) sum[i] = (sum[i] ?? 0) ^ (hash[i] ?? 0);
}
