import { AofScanner, getCommandName, type ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import { findAffectedKeys } from "./written-keys.ts";
import type { RedisCommandTable } from "../../redis/command-table.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { parseKeyId, getKeyId } from "../../data/commands/command-keys.ts";
import { isDataCommand } from "../../data/commands/locate-divergence.ts";
import { UnitCollector, isTransactionBoundary } from "../../data/commands/transactions.ts";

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
  /** `key` is set for a deletion that could be an expiration. */
  const units = new UnitCollector<{ start: number; end: number; key: string | null; isWrite: boolean }>();
  const onCommand = ({ argv, db: selected, start, end, part }: ScannedAofCommand) => {
    if (written === null || !isDataCommand({ argv })) return;
    const [db, name] = [selected ?? 0, argv.length === 2 ? argv[1] : undefined];
    const isSingle =
      /^(del|unlink)$/.test(getCommandName({ argv })) && name !== undefined && name.length < MAX_KEY_BYTES;
    const key = isSingle && !written.has(getKeyId({ db, name })) ? getKeyId({ db, name }) : null;
    const isWrite = key === null && !isTransactionBoundary(part);
    const keys = isWrite ? findAffectedKeys(table, { db, argv }) : [];
    for (const id of keys ?? []) written.add(id);
    const unit = units.add(part, { start, end, key, isWrite });
    if (unit?.every((each) => !each.isWrite) === true)
      deletions.push({
        ranges: unit.map(({ start, end }) => ({ start, end })),
        keys: unit.flatMap((each) => each.key ?? []),
      });
    if (keys === null || deletions.length + written.size >= MAX_KEYS) written = null;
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
      batch.map(parseKeyId).flatMap(({ db, name }) => [["SELECT", db] as const, ["PTTL", name] as const]),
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
