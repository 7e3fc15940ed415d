import { createHash } from "node:crypto";
import prettyBytes from "pretty-bytes";
import { explain } from "../../../errors.ts";
import { askInfo, type RedisConnection } from "../../../redis/client.ts";
import { memoryInfo } from "../../../redis/info.ts";
import { freeWords } from "../../../runtimes/free-memory.ts";
import { freeMemory } from "../../inspect/memory-headroom.ts";
import type { Context } from "../../context.ts";
import { hasDigest, parseKeyDigest, sampleCommand, type KeyDigest } from "./digest.ts";
import { totalOf, type Expected, type KeyCounts, type SampledKey, type Verification } from "../manifest.ts";
import { NoMemory, NotLoaded, withScratch, type ScratchUse } from "./scratch-server.ts";
import { offsetOf, countsOf } from "../snapshot.ts";

/** A server before Redis 7 tells lifetimes as what is left of them: ms. */
const LIFETIME_SLACK_MS = 1_000;
/** Digests of all keys without this prefix included keys with a TTL, so they changed over time and cannot be compared. */
const FULL_DIGEST_PREFIX = "v2:";

export interface VerifyRequest {
  expected: Expected;
  /** The source's memory: bytes. */
  memoryBytes: number;
  /** Every key is read, and the digest of all compared with this one unless it is null. */
  full: { digest: string | null } | null;
}

export interface Verified {
  verified: Verification;
  /** Where the source was in the stream of writes, as the data itself tells; null when it does not. */
  offset: number | null;
  /** The memory taken by a server that has loaded the RDB: bytes; 0 when none could. */
  memoryBytes: number;
  /** The keys in the RDB; null if the server could not load it. */
  counts: KeyCounts | null;
}

/** Loads an RDB and compares it with what its source held. Throws when no server can be had for it, or no memory. */
export async function verifyRdb(ctx: Context, use: ScratchUse, request: VerifyRequest): Promise<Verified> {
  assertMemory(ctx, use.doing, request.memoryBytes);
  const begun = ctx.clock.monotonic();
  const at = new Date(ctx.clock.now()).toISOString();
  const found = await withScratch(ctx, use, (redis) => compare(ctx, redis, request)).catch(
    (error: unknown) => {
      if (use.signal.aborted || !(error instanceof NotLoaded)) throw error;
      const nothing = { keys: {}, samples: 0, digest: null, offset: null, memoryBytes: 0, counts: null };
      return { problems: [error.message], ...nothing };
    },
  );
  const { offset, memoryBytes, counts, ...result } = found;
  const ms = Math.round(ctx.clock.monotonic() - begun);
  return { verified: { ok: result.problems.length === 0, at, ...result, ms }, offset, memoryBytes, counts };
}

/** Where memory runs out somebody is killed, and that may be the master. */
export function assertMemory({ runtime }: Context, doing: string, bytes: number): void {
  const free = freeMemory(runtime);
  if (free.bytes >= bytes * 1.1) return;
  throw new NoMemory(`${doing}: it takes about ${prettyBytes(bytes)} of memory, and ${freeWords(free)}`);
}

async function compare(
  ctx: Context,
  redis: RedisConnection,
  { expected, full }: VerifyRequest,
): Promise<Pick<Verification, "problems" | "keys" | "samples" | "digest"> & Omit<Verified, "verified">> {
  const info = await askInfo(redis);
  const counts = countsOf(info);
  const { keys, expires } = counts;
  const problems = [
    ...differences("keys", expected.keys, keys),
    ...differences("keys with a lifetime", expected.expires, expires),
  ];
  const now = ctx.clock.now();
  // Manifests of earlier versions contain samples of unknown types, with a constant digest.
  const alive = expected.samples.filter(
    ({ type, expiresAt }) => hasDigest(type) && (expiresAt === -1 || expiresAt > now + 60_000),
  );
  let samples = 0;
  for (const each of alive) {
    const mismatches = await compareSample(redis, each);
    if (mismatches === null) continue;
    samples += 1;
    problems.push(...mismatches);
  }
  const digest = full === null ? null : await digestOfAll(redis, counts);
  if (digest !== null && isComparableDigest(full?.digest) && digest !== full.digest)
    problems.push("the digest over all keys is another one");
  const memoryBytes = memoryInfo(info).usedBytes ?? 0;
  return { problems, keys, samples, digest, offset: offsetOf(info), memoryBytes, counts };
}

/** Whether a stored digest of all keys can be compared with one that this version computes. */
export function isComparableDigest(digest: string | null | undefined): digest is string {
  return digest?.startsWith(FULL_DIGEST_PREFIX) === true;
}

function differences(what: string, wanted: Record<string, number>, found: Record<string, number>): string[] {
  const names = [...new Set([...Object.keys(wanted), ...Object.keys(found)])].toSorted();
  return names
    .filter((db) => (wanted[db] ?? 0) !== (found[db] ?? 0))
    .map((db) => `${db}: ${found[db] ?? 0} ${what}, and the source had ${wanted[db] ?? 0}`);
}

/** Returns the mismatches, or null if the key cannot be compared because hash fields have expired since the backup. */
async function compareSample(redis: RedisConnection, wanted: SampledKey): Promise<string[] | null> {
  await redis.call("SELECT", wanted.db);
  const command = sampleCommand(wanted.key, { fieldTtls: wanted.fieldTtls !== undefined });
  const [reply, time] = await redis.callAll([command, ["TIME"]]);
  const [seconds, micros] = time as [string, string];
  const found = parseKeyDigest(reply);
  const name = `key ${JSON.stringify(wanted.key)} of db${wanted.db}`;
  if (found.status === "absent") return [`${name} is missing`];
  if (found.type !== null && found.type !== wanted.type)
    return [`${name} is a ${found.type}, and was a ${wanted.type}`];
  if (found.status === "unknown") return [`${name} could not be read: ${explain(reply)}`];
  if (found.hasExpiredFields) return null;
  if (found.digest !== wanted.digest && !(await hasSameLongScores(redis, wanted)))
    return [`${name} has another value`];
  if (found.fieldTtls?.digest !== wanted.fieldTtls?.digest) return [`${name} has different field TTLs`];
  const expiresAt = Number(seconds) * 1000 + Number(micros) / 1000 + found.ttlMs;
  const same =
    found.ttlMs < 0 ? wanted.expiresAt === -1 : Math.abs(expiresAt - wanted.expiresAt) < LIFETIME_SLACK_MS;
  return same ? [] : [`${name} has another lifetime`];
}

/** Whether a sorted set matches a sample from Redis before 7.2, which formats scores differently. */
async function hasSameLongScores(
  redis: RedisConnection,
  { key, type, digest }: SampledKey,
): Promise<boolean> {
  if (type !== "zset") return false;
  const found = parseKeyDigest(await redis.call(...sampleCommand(key, { longScores: true })));
  return found.status === "known" && found.digest === digest;
}

/** XOR over all keys: no order is needed, and no memory. */
async function digestOfAll(redis: RedisConnection, counts: KeyCounts): Promise<string> {
  const options = { fieldTtls: totalOf(counts.hashesWithFieldTtls) > 0, longScores: true };
  const sum = Buffer.alloc(16);
  for (const db of Object.keys(counts.keys)) {
    await redis.call("SELECT", db.slice(2));
    let cursor = "0";
    do {
      const [next, keys] = (await redis.call("SCAN", cursor, "COUNT", 500)) as [string, string[]];
      const replies = await redis.callAll(
        keys.map((key) => sampleCommand(key, options)),
        60_000,
      );
      keys.forEach((key, i) => {
        if (replies[i] instanceof Error) throw replies[i];
        const found = parseKeyDigest(replies[i]);
        if (isStable(found)) mix(sum, `${db}|${key}|${found.type}|${found.digest}`);
      });
      cursor = next;
    } while (cursor !== "0");
  }
  return FULL_DIGEST_PREFIX + sum.toString("hex");
}

/** Whether a key has a digest that is the same at any later time. The server hides expired keys and fields. */
function isStable(key: KeyDigest): key is Extract<KeyDigest, { status: "known" }> {
  return key.status === "known" && key.ttlMs < 0 && !key.hasExpiredFields && key.fieldTtls === undefined;
}

function mix(sum: Buffer, text: string): void {
  const hash = createHash("md5").update(text).digest();
  for (let i = 0; i < sum.length; i++) sum[i] = (sum[i] ?? 0) ^ (hash[i] ?? 0);
}
