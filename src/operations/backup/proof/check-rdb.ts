import { dirname } from "node:path";
import { explain } from "../../../errors.ts";
import { runProgram } from "../../programs.ts";
import type { Job } from "../take.ts";
import { notGood, type Verification } from "../manifest.ts";

/**
 * Has redis-check-rdb read a file to its end, which takes no memory and proves less than loading it: then the backup is not
 * verified. One in which it finds a fault is kept, and is not good; without the program it is kept as it is.
 */
export async function checkRdb(job: Job): Promise<{ verified: Verification | null; offset: number | null }> {
  const { ctx, doing, rdb, signal } = job;
  const begun = ctx.clock.monotonic();
  const program = await ctx.runtime
    .program("redis-check-rdb", { dir: dirname(rdb) })
    .catch((error: unknown) => {
      ctx.report(`nor was it checked: ${explain(error)}`);
      return null;
    });
  if (program === null) return { verified: null, offset: null };
  let problem: string;
  try {
    const said = await runProgram(`${doing}: checking the RDB`, program, [rdb], { signal });
    if (isWell(said)) return { verified: null, offset: offsetIn(said) };
    problem = "redis-check-rdb does not say that it is well";
  } catch (error) {
    signal.throwIfAborted();
    problem = explain(error);
  }
  return { verified: notGood(ctx.clock, begun, problem), offset: null };
}

export function isWell(said: string): boolean {
  return said.includes("RDB looks OK") && /^\[info\] \d+ keys read$/m.test(said);
}

/** When it was begun: wall clock ms, of the whole second. */
export function beginningIn(said: string): number | null {
  const found = /AUX FIELD ctime = '(\d+)'/.exec(said)?.[1];
  return found === undefined ? null : Number(found) * 1000;
}

/** Where the data ends: bytes from the beginning of the file. The last word counts, for what is in the file is quoted before it. */
export function endIn(said: string): number | null {
  const found = [...said.matchAll(/^\[offset (\d+)\] .*RDB looks OK/gm)].at(-1)?.[1];
  return found === undefined ? null : Number(found);
}

/** Keys whose time is over: a master that loads it does not keep them. */
export function expiredIn(said: string): number | null {
  const found = /^\[info\] (\d+) already expired$/m.exec(said)?.[1];
  return found === undefined ? null : Number(found);
}

/** Where its source was in the stream of writes: bytes. */
export function offsetIn(said: string): number | null {
  const found = /AUX FIELD repl-offset = '(\d+)'/.exec(said)?.[1];
  return found === undefined ? null : Number(found);
}
