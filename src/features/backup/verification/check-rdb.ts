import { dirname } from "node:path";
import { describeError } from "../../../base/errors.ts";
import { runBinary } from "../../../engine/run-binary.ts";
import type { BackupJob } from "../store-snapshot.ts";
import { createFailedVerification, type BackupVerification } from "../backup-manifest.ts";

/**
 * Checks an RDB file with `redis-check-rdb`. This needs no memory but is weaker than loading the file, so a
 * backup that passes remains unverified.
 *
 * A backup with errors is kept and marked as failed. If the binary is unavailable, the backup is kept
 * unchecked.
 */
export async function checkRdb(
  job: BackupJob,
): Promise<{ verified: BackupVerification | null; offset: number | null }> {
  const { ctx, action, rdb, signal } = job;
  const startedAt = ctx.clock.monotonic();
  const binary = await ctx.runtime.binaries
    .resolve("redis-check-rdb", { dir: dirname(rdb) })
    .catch((error: unknown) => {
      ctx.report(`could not check the backup with redis-check-rdb either: ${describeError(error)}`);
      return null;
    });
  if (binary === null) return { verified: null, offset: null };
  let problem: string;
  try {
    const output = await runBinary(`${action}: checking the RDB`, binary, [rdb], { signal });
    if (isRdbCheckOk(output)) return { verified: null, offset: parseRdbReplicationOffset(output) };
    problem = "redis-check-rdb did not report the RDB file as valid";
  } catch (error) {
    signal.throwIfAborted();
    problem = describeError(error);
  }
  return { verified: createFailedVerification(ctx.clock, startedAt, problem), offset: null };
}

/** Returns true if the output of `redis-check-rdb` reports a valid file. */
export function isRdbCheckOk(output: string): boolean {
  return output.includes("RDB looks OK") && /^\[info\] \d+ keys read$/m.test(output);
}

/**
 * Returns the RDB file's creation time from `redis-check-rdb` output (Unix time in ms, with a resolution of
 * one second), or null.
 */
export function parseRdbCreationTime(output: string): number | null {
  const value = /AUX FIELD ctime = '(\d+)'/.exec(output)?.[1];
  return value === undefined ? null : Number(value) * 1000;
}

/**
 * Returns the byte offset at which the RDB data stops, from `redis-check-rdb` output, or null. Uses the last
 * match, because earlier lines quote the file's contents.
 */
export function parseRdbEndOffset(output: string): number | null {
  const value = [...output.matchAll(/^\[offset (\d+)\] .*RDB looks OK/gm)].at(-1)?.[1];
  return value === undefined ? null : Number(value);
}

/**
 * Returns the number of already expired keys from `redis-check-rdb` output, or null. A master drops these
 * keys when it loads the file.
 */
export function parseExpiredKeyCount(output: string): number | null {
  const value = /^\[info\] (\d+) already expired$/m.exec(output)?.[1];
  return value === undefined ? null : Number(value);
}

/** Returns the source's replication offset in bytes from `redis-check-rdb` output, or null. */
export function parseRdbReplicationOffset(output: string): number | null {
  const value = /AUX FIELD repl-offset = '(\d+)'/.exec(output)?.[1];
  return value === undefined ? null : Number(value);
}
