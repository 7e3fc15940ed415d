import { AofScanner, getCommandName, type ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import { findAffectedKeys, formatKeyId } from "./written-keys.ts";
import type { RedisCommandTable } from "../../redis/command-table.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { parseKeyId } from "./key-states.ts";
import { isDataCommand } from "../../data/commands/locate-divergence.ts";

// A master writes a DEL or UNLINK for each key that expires (propagateDeletion in the Redis source), which looks exactly like
// a client's. Its successor expires the same keys, so these deletions are recognized by their effect.

/** Bounds the memory of a scan. Any further deletions count as writes. */
const MAX_KEYS = 500_000;
const MAX_KEY_BYTES = 4 * 1024;
const BATCH_SIZE = 1_000;

/** A command or transaction that only deletes single keys: the byte ranges of its commands, and the IDs of the keys. */
export interface Deletion {
  ranges: { start: number; end: number }[];
  keys: string[];
}

/** Lists the deletions in an AOF that could be expirations, except those of keys that it has written before. */
export async function listDeletions(
  chunks: AsyncIterable<Buffer>,
  table: RedisCommandTable,
): Promise<Deletion[]> {
  const deletions: Deletion[] = [];
  let written: Set<string> | null = new Set();
  let unit: (Deletion & { hasWrite: boolean; isTransaction: boolean }) | null = null;
  const onCommand = ({ argv, db, start, end }: ScannedAofCommand) => {
    const name = getCommandName({ argv });
    if (written === null || !isDataCommand({ argv })) return;
    const current = (unit ??= { ranges: [], keys: [], hasWrite: false, isTransaction: name === "multi" });
    current.ranges.push({ start, end });
    const [, key] = argv;
    const isSingle =
      /^(del|unlink)$/.test(name) && argv.length === 2 && key !== undefined && key.length < MAX_KEY_BYTES;
    if (isSingle && !written.has(formatKeyId(db ?? 0, key))) current.keys.push(formatKeyId(db ?? 0, key));
    else if (name !== "multi" && name !== "exec") {
      current.hasWrite = true;
      const keys = findAffectedKeys(table, { db: db ?? 0, argv });
      for (const id of keys ?? []) written.add(id);
      if (keys === null) written = null;
    }
    if (current.isTransaction && name !== "exec") return;
    if (!current.hasWrite) deletions.push({ ranges: current.ranges, keys: current.keys });
    if (deletions.length + (written?.size ?? 0) >= MAX_KEYS) written = null;
    unit = null;
  };
  const scanner = new AofScanner({ maxArgBytes: MAX_KEY_BYTES, onCommand });
  for await (const chunk of chunks) {
    scanner.push(chunk);
    if (written === null) break;
  }
  return deletions;
}

/**
 * Sorts deletions by the state of their keys on the current master. Changes the connection's selected database.
 *
 * @param findRewrittenKeys returns the keys that were written since the failover, or null if that is unknown
 * @returns as `obsolete`, those whose keys are gone too, or have a TTL and were written again. The keys of `undecided` ones have a TTL,
 *   and may have been written again.
 */
export async function sortDeletions(
  redis: Pick<RedisConnection, "callPipelined">,
  deletions: readonly Deletion[],
  findRewrittenKeys: () => Promise<ReadonlySet<string> | null>,
): Promise<{ obsolete: Deletion[]; undecided: Deletion[] }> {
  const ids = deletions.flatMap(({ keys }) => keys);
  const [absent, volatile] = [new Set<string>(), new Set<string>()];
  for (let start = 0; start < ids.length; start += BATCH_SIZE) {
    const batch = ids.slice(start, start + BATCH_SIZE);
    const replies = await redis.callPipelined(
      batch.map(parseKeyId).flatMap(({ db, key }) => [["SELECT", db] as const, ["PTTL", key] as const]),
    );
    for (const [index, id] of batch.entries()) {
      const ttl = replies[2 * index] === "OK" ? replies[2 * index + 1] : null;
      if (ttl === -2) absent.add(id);
      else if (typeof ttl === "number" && ttl >= 0) volatile.add(id);
    }
  }
  const rewritten = volatile.size === 0 ? null : await findRewrittenKeys();
  const isObsolete = ({ keys }: Deletion) =>
    keys.every((id) => absent.has(id) || (volatile.has(id) && rewritten?.has(id)));
  const isUndecided = (deletion: Deletion) =>
    rewritten === null &&
    !isObsolete(deletion) &&
    deletion.keys.every((id) => absent.has(id) || volatile.has(id));
  return { obsolete: deletions.filter(isObsolete), undecided: deletions.filter(isUndecided) };
}

/** Yields an AOF without the deletions, which must be in its order. */
export async function* omitDeletions(
  chunks: AsyncIterable<Buffer>,
  deletions: readonly Deletion[],
): AsyncGenerator<Buffer> {
  const ranges = deletions.flatMap((each) => each.ranges);
  let [offset, index] = [0, 0];
  for await (const chunk of chunks) {
    const parts: Buffer[] = [];
    const chunkEnd = offset + chunk.length;
    let position = offset;
    for (let next = ranges[index]; next !== undefined && next.start < chunkEnd; next = ranges[index]) {
      if (next.start > position) parts.push(chunk.subarray(position - offset, next.start - offset));
      position = Math.min(next.end, chunkEnd);
      if (next.end > chunkEnd) break;
      index += 1;
    }
    yield Buffer.concat([...parts, chunk.subarray(position - offset)]);
    offset = chunkEnd;
  }
}
