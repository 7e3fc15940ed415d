import { createReadStream } from "node:fs";
import { truncate } from "node:fs/promises";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import { DamagedBackupError, fetchStoredFile } from "../../store/checked-download.ts";
import { listChainFiles, mapChainFiles, readChainIndex } from "../format/chain-store.ts";
import { createIncompleteListingError } from "../check/check-chain.ts";
import {
  describeDamage,
  findFirstSizeProblem,
  findLastIntactTime,
  toChainDamage,
  type FileProblem,
} from "../check/damage-decision.ts";
import type { Context } from "../../../engine/context.ts";
import { assertLocalFreeSpace } from "../../store/free-space.ts";
import { findAofOffsetAfterTime } from "../../commands/aof-scanner.ts";
import { findFlush, type FlushSearch } from "./flush-search.ts";
import {
  formatArchiveTime,
  getLastArchivedCommandTime,
  selectSegmentsUpTo,
  type ArchiveChain,
  type ChainDamage,
  type RecoveryWindow,
  type StoredAofChainFile,
} from "../format/archive-chain.ts";
import { createAofDirectory } from "../../scratch/aof-directory.ts";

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

/** A stored file, and where its content goes. */
type ChainPart = StoredAofChainFile & { path: string; offset: number };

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
  const { aofDir, increment, lastSegmentStart } = await downloadChain(request, chain, time);
  await truncateAfter(request, increment, lastSegmentStart, time);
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

/** Downloads a chain's base and the segments up to `lastTime` (Unix time in ms) as an AOF directory. */
async function downloadChain(
  request: BackupDownloadOptions,
  chain: ArchiveChain,
  lastTime: number,
): Promise<{ aofDir: string; increment: string; lastSegmentStart: number }> {
  const { store, dir, action, onBytes } = request;
  const { path: aofDir, base, increment } = await createAofDirectory(dir);
  const listing = await listChainFiles(store, chain.id);
  const index = await readChainIndex(store, chain, listing);
  const fail = (problem: FileProblem) =>
    createDamageError(request, chain, toChainDamage(chain, index, problem));
  const segments = selectSegmentsUpTo(index.segments, lastTime);
  // A listing shows most damage before a large base is downloaded.
  const problem = findFirstSizeProblem([chain.base, ...segments], listing);
  if (problem !== null) throw await fail(problem);
  if (index.lostPage !== null && getLastArchivedCommandTime(index) <= lastTime)
    throw await fail(index.lostPage);
  const parts: ChainPart[] = [{ ...chain.base, path: base, offset: 0 }];
  let commandBytes = 0;
  for (const segment of segments) {
    parts.push({
      ...segment,
      plainBytes: segment.end - segment.start,
      path: increment,
      offset: commandBytes,
    });
    commandBytes += segment.end - segment.start;
  }
  await assertLocalFreeSpace(aofDir, chain.base.plainBytes + commandBytes, action);
  const total = parts.reduce((sum, { bytes }) => sum + bytes, 0);
  let downloadedBytes = 0;
  await mapChainFiles(parts, request.signal, async (part) => {
    let counted = 0;
    const countBytes = (bytes: number): void => {
      downloadedBytes += bytes - counted;
      counted = bytes;
      onBytes(downloadedBytes, total);
    };
    await fetchStoredFile({ ...request, onBytes: countBytes }, part, {
      path: part.path,
      start: part.offset,
    }).catch(async (error: unknown) => {
      throw error instanceof DamagedBackupError
        ? await fail({ file: part.file, problem: "checksum" })
        : error;
    });
  });
  return { aofDir, increment, lastSegmentStart: parts.at(-1)?.offset ?? 0 };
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

async function createDamageError(
  { store, action }: BackupDownloadOptions,
  chain: ArchiveChain,
  damage: ChainDamage,
): Promise<VedetteError> {
  if (damage.problem === "missing" && (await store.isListingComplete?.()) === false)
    return createIncompleteListingError(action, store, damage.file);
  const time = findLastIntactTime(chain, damage);
  const others = advise`${vedette`backup list`} shows the other times and backups`;
  return new DamagedBackupError(`${action}: in ${store.location}, ${describeDamage(chain, damage)}`, {
    next:
      time === null
        ? advise`put the file back if you have a copy; ${others}`
        : advise`put the file back if you have a copy, or repeat the command with --to-time ${formatArchiveTime(time)}; ${others}`,
  });
}
