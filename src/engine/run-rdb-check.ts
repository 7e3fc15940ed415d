import { basename, dirname } from "node:path";
import type { Context } from "./context.ts";
import { requireSuccessfulExit, runBinary } from "./run-binary.ts";

/**
 * Runs `redis-check-rdb` on a local file and returns its output. It runs as the server user if there is one, because
 * the file is untrusted.
 * @throws {BinaryFailedError} if it has run and failed
 */
export async function runRdbCheck(
  { runtime: { binaries } }: Pick<Context, "runtime">,
  activity: string,
  rdb: string,
  signal?: AbortSignal,
): Promise<string> {
  const [dir, name] = [dirname(rdb), basename(rdb)];
  const binary = await binaries.resolve("redis-check-rdb", { dir });
  if (binaries.openWorkspace === undefined) return runBinary(activity, binary, [rdb], { signal });
  await using workspace = await binaries.openWorkspace({ holdsData: true, signal });
  await workspace.upload(dir, name);
  const result = await workspace.run([binary.path, ...binary.args, `./${name}`]);
  return requireSuccessfulExit(activity, binary.path, result);
}

/** What `redis-check-rdb` reports about a valid file. */
export interface RdbCheckResult {
  /** The byte offset at which the RDB data ends. */
  endOffset: number;
  /** A master drops these keys when it loads the file. */
  expiredKeys: number;
}

/**
 * Parses the complete output of a successful `redis-check-rdb`. Returns null unless it reports a valid file.
 *
 * The checker quotes the file's metadata, so the file can add any line. It cannot remove the checker's result line, or
 * write after it. There must therefore be one result, with no further `[offset` line, and only the text after it counts.
 * For a file from Redis 7.4 or later, Valkey continues that line with "but loading requires config".
 * `measure_rdb_data` in assets/lib/aof-base.sh has the same rule.
 */
export function parseRdbCheckResult(output: string): RdbCheckResult | null {
  const [, endOffset, summary = "", ...forged] = output.split(/^\[offset (\d+)\] \\o\/ RDB looks OK.*$/m);
  const expiredKeys = /^\[info\] (\d+) already expired$/m.exec(summary)?.[1];
  if (forged.length > 0 || /^\[offset /m.test(summary) || expiredKeys === undefined) return null;
  return { endOffset: Number(endOffset), expiredKeys: Number(expiredKeys) };
}

/**
 * Returns the RDB file's creation time from `redis-check-rdb` output (Unix time in ms, with a resolution of
 * one second), or null.
 */
export function parseRdbCreationTime(output: string): number | null {
  const value = /AUX FIELD ctime = '(\d+)'/.exec(output)?.[1];
  return value === undefined ? null : Number(value) * 1000;
}

/** Returns the source's replication offset in bytes from `redis-check-rdb` output, or null. */
export function parseRdbReplicationOffset(output: string): number | null {
  const value = /AUX FIELD repl-offset = '(\d+)'/.exec(output)?.[1];
  return value === undefined ? null : Number(value);
}
