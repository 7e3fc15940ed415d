import { createReadStream } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { Context } from "../../engine/context.ts";
import { BinaryFailedError } from "../../engine/run-binary.ts";
import { parseRdbCheckResult, runRdbCheck } from "../../engine/run-rdb-check.ts";
import { AofScanner, getCommandName } from "../commands/aof-scanner.ts";
import { MAX_AOF_MANIFEST_BYTES, parseAofManifest } from "../../redis/aof-manifest.ts";

/** The commands with which a module asks about its server. RediSearch, for example, crashes without `CONFIG GET`. */
export const MODULE_QUERY_COMMANDS = ["client", "cluster", "command", "config", "memory", "role", "time"];

/** Longer than any of those names. */
const MAX_NAME_BYTES = 16;

/** Why a server that has `MODULE_QUERY_COMMANDS` must not load an AOF. */
export type AofScreeningProblem = { command: string } | { damage: string };

/**
 * Searches a private copy of an AOF for `MODULE_QUERY_COMMANDS`, which a server cannot allow for its modules and deny to
 * the AOF. Deletes the files in an AOF directory that it has not searched.
 *
 * @param aof a directory and the name of its manifest without the extension, or a single file, in `parent`
 * @returns null if the AOF certainly has none of them
 */
export async function screenAof(
  ctx: Context,
  parent: string,
  aof: { dir: string | null; file: string },
  signal: AbortSignal,
): Promise<AofScreeningProblem | null> {
  if (aof.dir === null) return screenFile(ctx, join(parent, aof.file), signal);
  const [dir, manifestName] = [join(parent, aof.dir), `${aof.file}.manifest`];
  const manifest = parseAofManifest(
    await text(createReadStream(join(dir, manifestName), { end: MAX_AOF_MANIFEST_BYTES })),
  );
  if (manifest === null) return { damage: "its manifest is malformed" };
  for (const name of await readdir(dir)) {
    const path = join(dir, name);
    if (name === manifest.base || manifest.increments.includes(name)) {
      const problem = await screenFile(ctx, path, signal);
      if (problem !== null) return problem;
    } else if (name !== manifestName) await rm(path, { recursive: true }); // the server may read the manifest differently
  }
  return null;
}

async function screenFile(
  ctx: Context,
  path: string,
  signal: AbortSignal,
): Promise<AofScreeningProblem | null> {
  const start = await findCommandsStart(ctx, path, signal);
  if (start === null) return { damage: "redis-check-rdb rejects its RDB data" };
  let command: string | undefined;
  const scanner = new AofScanner({
    maxArgBytes: MAX_NAME_BYTES,
    // The server compares names only up to a null byte (dictSdsKeyCaseCompare).
    onCommand: (each) =>
      (command ??= MODULE_QUERY_COMMANDS.find((name) => name === getCommandName(each).split("\0")[0])),
  });
  for await (const chunk of createReadStream(path, { start, signal }) as AsyncIterable<Buffer>) {
    scanner.push(chunk);
    if (command !== undefined) return { command };
    if (scanner.parseError !== null) return { damage: scanner.parseError };
  }
  return null;
}

/** Returns the byte offset after the RDB data with which any AOF file may start, or null if that data is invalid. */
async function findCommandsStart(ctx: Context, path: string, signal: AbortSignal): Promise<number | null> {
  if (!/^(?:REDIS|VALKE)/.test(await text(createReadStream(path, { end: 4 })))) return 0;
  try {
    return parseRdbCheckResult(await runRdbCheck(ctx, "checking the AOF", path, signal))?.endOffset ?? null;
  } catch (error) {
    if (error instanceof BinaryFailedError) return null;
    throw error;
  }
}
