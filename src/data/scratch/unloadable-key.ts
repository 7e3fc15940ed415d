import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import type { Context } from "../../engine/context.ts";
import { BinaryFailedError } from "../../engine/run-binary.ts";
import { runRdbCheck } from "../../engine/run-rdb-check.ts";
import { decodeRdbString, findModuleKey, MAX_KEY_BYTES } from "../../redis/rdb-keys.ts";

/** The RDB types of Redis 7.4 to 8.12 that Valkey rejects. Valkey uses the numbers from 22 for types of its own. */
const FOREIGN_TYPE_NAMES: Record<number, string> = {
  22: "a hash with field TTLs",
  23: "a hash with field TTLs",
  24: "a hash with field TTLs",
  25: "a hash with field TTLs",
  26: "a stream",
  27: "a stream",
  28: "an array",
  30: "a hash with a template",
  32: "a hash with a template",
  33: "a roaring bitmap",
  34: "a set with member TTLs",
  35: "a set with member TTLs",
};

/** An RDB entry whose first byte is higher than this is metadata (an opcode), and has no key name. */
const MAX_OBJECT_TYPE = 200;
const MAX_SHOWN_KEY_CHARS = 200;

/** The data at which a server has stopped loading: an RDB type of Redis in Valkey, or the type of a missing module. */
export type UnloadableType = { foreignType: number } | { moduleType: string };

/** Returns the type that a server's log names as the reason why it could not load an RDB, or null. */
export function parseUnloadableType(log: string): UnloadableType | null {
  const foreignType = /Can't handle foreign type or opcode (\d+)/.exec(log)?.[1];
  if (foreignType !== undefined) return { foreignType: Number(foreignType) };
  const moduleType = /no matching module(?: type)? '([^']+)'/.exec(log)?.[1];
  return moduleType === undefined ? null : { moduleType };
}

/** Describes an RDB type of Redis, such as `a stream (RDB type 27)`. */
export function describeForeignType(type: number): string {
  return `${FOREIGN_TYPE_NAMES[type] ?? "data in a newer format"} (RDB type ${type})`;
}

/**
 * Returns a key of the given type in an RDB file, such as `"orders" in db0`, or null if none is found. The server's log
 * does not name the key, but `redis-check-rdb` reports where each database and an unknown type start.
 */
export async function findUnloadableKey(
  ctx: Pick<Context, "runtime">,
  rdb: string,
  type: UnloadableType,
  signal: AbortSignal,
): Promise<string | null> {
  const report = await runRdbCheck(ctx, "finding the key", rdb, signal).catch((error: unknown) => {
    if (error instanceof BinaryFailedError) return error.stdout;
    throw error;
  });
  const found =
    "moduleType" in type
      ? await searchModuleKey(rdb, type.moduleType, signal)
      : await readForeignKey(rdb, type.foreignType, report);
  if (found === null) return null;
  const database = [...report.matchAll(/^\[offset (\d+)\] Selecting DB ID (\d+)/gm)].findLast(
    ([, offset]) => Number(offset) <= found.position,
  )?.[2];
  const name = JSON.stringify(found.key.toString().slice(0, MAX_SHOWN_KEY_CHARS)).replaceAll(/\p{C}/gu, "?");
  return database === undefined ? name : `${name} in db${database}`;
}

type FoundKey = ReturnType<typeof findModuleKey>;

async function readForeignKey(rdb: string, type: number, report: string): Promise<FoundKey> {
  const offset = [...report.matchAll(/^\[offset ([1-9]\d*)\] Unknown object type/gm)].at(-1)?.[1];
  if (offset === undefined || type > MAX_OBJECT_TYPE) return null;
  const position = Number(offset) - 1;
  const entry = await buffer(createReadStream(rdb, { start: position, end: position + 2 * MAX_KEY_BYTES }));
  const key = entry[0] === type ? decodeRdbString(entry, 1) : null;
  return key && { key: key.value, position };
}

async function searchModuleKey(rdb: string, type: string, signal: AbortSignal): Promise<FoundKey> {
  let window = Buffer.alloc(0);
  let bytesRead = 0;
  for await (const chunk of createReadStream(rdb, { signal }) as AsyncIterable<Buffer>) {
    window = Buffer.concat([window.subarray(-2 * MAX_KEY_BYTES), chunk]);
    bytesRead += chunk.length;
    const found = findModuleKey(window, type);
    if (found !== null) return { ...found, position: bytesRead - window.length + found.position };
  }
  return null;
}
