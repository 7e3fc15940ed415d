import { appendFile, rename, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { VedetteError } from "../../errors.ts";
import { keyspaceInfo } from "../../redis/info.ts";
import { endIn, expiredIn } from "../backup/proof/check-rdb.ts";
import { withScratch } from "../backup/proof/scratch-server.ts";
import { assertMemory } from "../backup/proof/verify.ts";
import { expiresOf } from "../backup/snapshot.ts";
import { runProgram } from "../programs.ts";
import { SAVE_MS } from "./from-path.ts";
import type { BroughtData, RestoreSource, SourceRequest } from "./source.ts";
import { askInfo } from "../../redis/client.ts";

/**
 * Finds out how many keys have run out since the data was written: a master deletes them as soon as it has loaded them. With
 * `keepExpired` they stay, without a lifetime.
 *
 * @throws VedetteError for a file with anything behind its data
 */
export async function withExpired(request: SourceRequest, source: BroughtData): Promise<RestoreSource> {
  const expired = await readThrough(request, source.rdb);
  if (expired === 0 || !request.keepExpired) return { ...source, expired };
  return { ...source, ...(await revived(request, source)), expired };
}

/**
 * The number of keys that have run out.
 *
 * An RDB becomes the beginning of a node's append-only file, and there Redis carries out what stands behind it (aof.c,
 * loadSingleAppendOnlyFile), past all that refuses it to clients: `ACL SETUSER` made an administrator of whoever had put a backup where
 * ours are. A server that loads the file as an RDB never looks there.
 */
async function readThrough({ ctx, doing, signal }: SourceRequest, rdb: string): Promise<number> {
  const program = await ctx.runtime.program("redis-check-rdb", { dir: dirname(rdb) });
  const reading = `${doing}: reading it through`;
  const said = await runProgram(reading, program, [rdb], { signal });
  const [expired, end] = [expiredIn(said), endIn(said)];
  if (expired === null || end === null) throw new VedetteError(`${reading}: redis-check-rdb does not tell`);
  const behind = (await stat(rdb)).size - end;
  if (behind === 0) return expired;
  throw new VedetteError(
    `${doing}: there are ${behind} bytes behind its data, which nodes would carry out as commands; nothing was touched`,
    { next: "see who has written that file, and take another one (vedette backup list)" },
  );
}

/** Takes the lifetime of every key whose time is over, in the database that is selected. */
const PERSIST = `pcall(redis.replicate_commands)
local cursor = '0'
repeat
  local found = redis.call('SCAN', cursor, 'COUNT', 1000)
  cursor = found[1]
  for _, key in ipairs(found[2]) do
    if redis.call('PTTL', key) == 0 then redis.call('PERSIST', key) end
  end
until cursor == '0'`;

/**
 * Writes the data anew, with keys that have run out and have no lifetime any more.
 *
 * No client sees such a key, and whoever writes to it deletes it. Only commands of an append-only file find it: while a
 * server loads, no time is over (db.c, keyIsExpired). So the data becomes the beginning of one, and ours stand behind it.
 */
async function revived(
  { ctx, doing, dir, signal }: SourceRequest,
  { rdb, keys, size }: BroughtData,
): Promise<Pick<RestoreSource, "keys" | "expires">> {
  const taking = `${doing}: taking their lifetime from keys that have run out`;
  assertMemory(ctx, taking, size.memoryBytes);
  const file = "revive.aof";
  await rename(rdb, join(dir, file));
  const commands = Object.keys(keys).flatMap((db) => [
    ["SELECT", db.slice(2)],
    ["EVAL", PERSIST, "0"],
  ]);
  await appendFile(join(dir, file), commands.map(written).join(""));
  const use = {
    rdb,
    databases: size.databases,
    appendOnly: { dir: null, file },
    doing: taking,
    signal,
  };
  return withScratch(ctx, use, async (redis) => {
    await redis.callWithin(SAVE_MS, "SAVE");
    const info = await askInfo(redis, "keyspace");
    return { keys: keyspaceInfo(info), expires: expiresOf(info) };
  });
}

/** A command as an append-only file has it. */
function written(words: readonly string[]): string {
  return [`*${words.length}`, ...words.flatMap((word) => [`$${Buffer.byteLength(word)}`, word]), ""].join(
    "\r\n",
  );
}
