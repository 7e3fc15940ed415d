import { dirname } from "node:path";
import { describeError } from "../../../errors.ts";
import { runBinary } from "../../programs.ts";
import type { BackupJob } from "../take.ts";
import { createFailedVerification, type BackupVerification } from "../manifest.ts";

/**
 * Has redis-check-rdb read a file to its end, which takes no memory and proves less than loading it: then the backup is not
 * verified. One in which it finds a fault is kept, and is not good; without the program it is kept as it is.
 */
export async function checkRdb(
  job: BackupJob,
): Promise<{ verified: BackupVerification | null; offset: number | null }> {
  const { ctx, action, rdb, signal } = job;
  const startedAt = ctx.clock.monotonic();
  const binary = await ctx.runtime
    .resolveBinary("redis-check-rdb", { dir: dirname(rdb) })
    .catch((error: unknown) => {
      ctx.report(`nor was it checked: ${describeError(error)}`);
      return null;
    });
  if (binary === null) return { verified: null, offset: null };
  let problem: string;
  try {
    const output = await runBinary(`${action}: checking the RDB`, binary, [rdb], { signal });
    if (isRdbCheckOk(output)) return { verified: null, offset: parseRdbReplicationOffset(output) };
    problem = "redis-check-rdb does not say that it is well";
  } catch (error) {
    signal.throwIfAborted();
    problem = describeError(error);
  }
  return { verified: createFailedVerification(ctx.clock, startedAt, problem), offset: null };
}

export function isRdbCheckOk(output: string): boolean {
  return output.includes("RDB looks OK") && /^\[info\] \d+ keys read$/m.test(output);
}

/** When it was begun: wall clock ms, of the whole second. */
export function parseRdbCreationTime(output: string): number | null {
  const value = /AUX FIELD ctime = '(\d+)'/.exec(output)?.[1];
  return value === undefined ? null : Number(value) * 1000;
}

/** Where the data ends: bytes from the beginning of the file. The last word counts, for what is in the file is quoted before it. */
export function parseRdbEndOffset(output: string): number | null {
  const value = [...output.matchAll(/^\[offset (\d+)\] .*RDB looks OK/gm)].at(-1)?.[1];
  return value === undefined ? null : Number(value);
}

/** Keys whose time is over: a master that loads it does not keep them. */
export function parseExpiredKeyCount(output: string): number | null {
  const value = /^\[info\] (\d+) already expired$/m.exec(output)?.[1];
  return value === undefined ? null : Number(value);
}

/** Where its source was in the stream of writes: bytes. */
export function parseRdbReplicationOffset(output: string): number | null {
  const value = /AUX FIELD repl-offset = '(\d+)'/.exec(output)?.[1];
  return value === undefined ? null : Number(value);
}
