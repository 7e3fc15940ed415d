import { createReadStream } from "node:fs";
import { truncate } from "node:fs/promises";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette, type Advice } from "../../../base/remedy.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import type { Context } from "../../../engine/context.ts";
import { assertLocalFreeSpace } from "../../store/free-space.ts";
import { findAofOffsetAfterTime } from "../../commands/aof-scanner.ts";
import { findFlush, type FlushSearch } from "./flush-search.ts";
import { formatArchiveTime, type ArchiveChain, type RecoveryWindow } from "../format/archive-chain.ts";
import { createAofDirectory } from "../../scratch/aof-directory.ts";
import { ArchiveReader } from "./archive-reader.ts";
import { writeStreamToFile } from "../../../base/stream-to-file.ts";

/** A request to download data from a backup store to this host. */
export interface BackupDownloadOptions {
  ctx: Context;
  store: BackupStore;
  identities: readonly string[];
  /** The private directory that receives the data. */
  dir: string;
  action: string;
  signal: AbortSignal;
  onBytes: (done: number, total: number) => void;
  /** Extends a point in time up to the next flush of one of these databases. */
  beforeFlushOf?: FlushSearch["isSelected"] | undefined;
}

/**
 * Builds an AOF directory from a chain and returns its path.
 *
 * @param time the recovery target (Unix time in ms); all commands of that second are included
 * @throws {DamagedBackupError} if a file that this time needs is missing or altered
 */
export async function rebuildAofDirectory(
  request: BackupDownloadOptions,
  chain: ArchiveChain,
  time: number,
): Promise<string> {
  const { aofDir, increment, lastBatchStart } = await downloadChain(request, chain, time);
  await truncateAfter(request, increment, lastBatchStart, time);
  return aofDir;
}

/**
 * Builds an AOF directory that ends before a chain's first flush after `from`, and returns its path. Returns null if the
 * segments up to `until` have no such flush. Times are in Unix ms.
 */
export async function rebuildAofBeforeFlush(
  request: BackupDownloadOptions,
  chain: ArchiveChain,
  { from, until }: RecoveryWindow,
  isSelected: FlushSearch["isSelected"],
): Promise<string | null> {
  const { ctx, signal } = request;
  const { aofDir, increment } = await downloadChain(request, chain, until);
  const { directives } = ctx.topology.redis.nodes[0];
  const second = Math.floor(from / 1000);
  const flush = await findFlush(createReadStream(increment, { signal }), { second, isSelected, directives });
  if (flush === null) return null;
  ctx.report(`using every write before the flush at ${formatArchiveTime(flush.second * 1000)}`);
  await truncate(increment, flush.offset);
  return aofDir;
}

/** Downloads a chain's base and the commands up to `until` (Unix time in ms) as an AOF directory. */
async function downloadChain(
  options: BackupDownloadOptions,
  chain: ArchiveChain,
  until: number,
): Promise<{ aofDir: string; increment: string; lastBatchStart: number }> {
  const { path: aofDir, base, increment } = await createAofDirectory(options.dir);
  const [reader, baseFailed] = [new ArchiveReader(options.store), new AbortController()];
  const { identities, dir, action } = options;
  const request = {
    identities,
    dir,
    action,
    adviseOnDamage,
    signal: AbortSignal.any([options.signal, baseFailed.signal]),
  };
  const { storedBytes, bytes } = await reader.measure(request, chain, until);
  await assertLocalFreeSpace(aofDir, bytes, action);
  let [baseBytes, commandBytes, lastBatchStart] = [0, 0, 0];
  const onBytes = (done: number): void => options.onBytes((baseBytes = done) + commandBytes, storedBytes);
  async function* readCommands(): AsyncGenerator<Buffer> {
    for await (const batch of reader.read(request, { from: { chain, bytes: 0 }, until })) {
      yield* batch.read();
      [lastBatchStart, commandBytes] = [batch.end.bytes - batch.bytes, commandBytes + batch.storedBytes];
      onBytes(baseBytes);
    }
  }
  const fetchedBase = reader.fetchBase({ ...request, onBytes }, chain, base);
  fetchedBase.catch(() => baseFailed.abort());
  // The base's error comes first, because no time can be restored without it.
  await writeStreamToFile(readCommands(), increment).finally(() => fetchedBase);
  return { aofDir, increment, lastBatchStart };
}

function adviseOnDamage(time: number | null): Advice {
  const others = advise`${vedette`backup list`} shows the other times and backups`;
  return advise`${time === null ? "choose another source" : `repeat the command with --to-time ${formatArchiveTime(time)}`}; ${others}`;
}

/** Removes the commands that are later than `time` (Unix time in ms). The search starts at byte `start`. */
async function truncateAfter(
  { action, signal }: BackupDownloadOptions,
  file: string,
  start: number,
  time: number,
): Promise<void> {
  try {
    const chunks = createReadStream(file, { start, signal });
    const offset = await findAofOffsetAfterTime(chunks, Math.floor(time / 1000));
    if (offset !== null) await truncate(file, start + offset);
  } catch (cause) {
    signal.throwIfAborted();
    throw new VedetteError(`${action}: truncating the append-only file at the requested time`, { cause });
  }
}
