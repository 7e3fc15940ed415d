import { createHash } from "node:crypto";
import prettyBytes from "pretty-bytes";
import { askInfo, type RedisConnection } from "../../../redis/client.ts";
import { memoryInfo } from "../../../redis/info.ts";
import { freeWords } from "../../../runtimes/free-memory.ts";
import { freeMemory } from "../../inspect/memory-headroom.ts";
import type { Context } from "../../context.ts";
import { hasDigest, readSample, sampleCommand } from "./digest.ts";
import type { Expected, SampledKey, Verification } from "../manifest.ts";
import { NoMemory, NotLoaded, withScratch, type ScratchUse } from "./scratch-server.ts";
import { offsetOf, countsOf } from "../snapshot.ts";

/** A server before Redis 7 tells lifetimes as what is left of them: ms. */
const LIFETIME_SLACK_MS = 1_000;
/** Stands for the value of an unknown type in the digest of all keys. Existing manifests rely on this constant. */
const NO_DIGEST = "0".repeat(32);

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
}

/** Loads an RDB and compares it with what its source held. Throws when no server can be had for it, or no memory. */
export async function verifyRdb(ctx: Context, use: ScratchUse, request: VerifyRequest): Promise<Verified> {
  assertMemory(ctx, use.doing, request.memoryBytes);
  const begun = ctx.clock.monotonic();
  const at = new Date(ctx.clock.now()).toISOString();
  const found = await withScratch(ctx, use, (redis) => compare(ctx, redis, request)).catch(
    (error: unknown) => {
      if (use.signal.aborted || !(error instanceof NotLoaded)) throw error;
      return { problems: [error.message], keys: {}, samples: 0, digest: null, offset: null, memoryBytes: 0 };
    },
  );
  const { offset, memoryBytes, ...told } = found;
  const ms = Math.round(ctx.clock.monotonic() - begun);
  return { verified: { ok: told.problems.length === 0, at, ...told, ms }, offset, memoryBytes };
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
  const { keys, expires } = countsOf(info);
  const problems = [
    ...differences("keys", expected.keys, keys),
    ...differences("keys with a lifetime", expected.expires, expires),
  ];
  const now = ctx.clock.now();
  // Manifests of earlier versions contain samples of unknown types, with a constant digest.
  const alive = expected.samples.filter(
    ({ type, expiresAt }) => hasDigest(type) && (expiresAt === -1 || expiresAt > now + 60_000),
  );
  for (const each of alive) problems.push(...(await compareSample(redis, each)));
  const digest = full === null ? null : await digestOfAll(redis, Object.keys(keys));
  if (full?.digest != null && digest !== full.digest)
    problems.push("the digest over all keys is another one");
  const memoryBytes = memoryInfo(info).usedBytes ?? 0;
  return { problems, keys, samples: alive.length, digest, offset: offsetOf(info), memoryBytes };
}

function differences(what: string, wanted: Record<string, number>, found: Record<string, number>): string[] {
  const names = [...new Set([...Object.keys(wanted), ...Object.keys(found)])].toSorted();
  return names
    .filter((db) => (wanted[db] ?? 0) !== (found[db] ?? 0))
    .map((db) => `${db}: ${found[db] ?? 0} ${what}, and the source had ${wanted[db] ?? 0}`);
}

async function compareSample(redis: RedisConnection, wanted: SampledKey): Promise<string[]> {
  await redis.call("SELECT", wanted.db);
  const [reply, time] = await redis.callAll([sampleCommand(wanted.key), ["TIME"]]);
  const [seconds, micros] = time as [string, string];
  const found = readSample(wanted.db, wanted.key, reply, Number(seconds) * 1000 + Number(micros) / 1000);
  const name = `key ${JSON.stringify(wanted.key)} of db${wanted.db}`;
  if (found === null) return [`${name} is missing`];
  if (found.type !== wanted.type) return [`${name} is a ${found.type}, and was a ${wanted.type}`];
  if (found.digest !== wanted.digest) return [`${name} has another value`];
  const same =
    found.expiresAt === wanted.expiresAt ||
    (found.expiresAt !== -1 &&
      wanted.expiresAt !== -1 &&
      Math.abs(found.expiresAt - wanted.expiresAt) < LIFETIME_SLACK_MS);
  return same ? [] : [`${name} has another lifetime`];
}

/** XOR over all keys: no order is needed, and no memory. */
async function digestOfAll(redis: RedisConnection, databases: readonly string[]): Promise<string> {
  const sum = Buffer.alloc(16);
  for (const db of databases) {
    await redis.call("SELECT", db.slice(2));
    let cursor = "0";
    do {
      const [next, keys] = (await redis.call("SCAN", cursor, "COUNT", 500)) as [string, string[]];
      const replies = await redis.callAll(
        keys.map((key) => sampleCommand(key)),
        60_000,
      );
      keys.forEach((key, i) => {
        const [type, digest] = (Array.isArray(replies[i]) ? replies[i] : []) as [string?, string?];
        mix(sum, `${db}|${key}|${type}|${digest ?? NO_DIGEST}`);
      });
      cursor = next;
    } while (cursor !== "0");
  }
  return sum.toString("hex");
}

function mix(sum: Buffer, text: string): void {
  const hash = createHash("md5").update(text).digest();
  for (let i = 0; i < sum.length; i++) sum[i] = (sum[i] ?? 0) ^ (hash[i] ?? 0);
}
