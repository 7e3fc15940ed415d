import { createReadStream } from "node:fs";
import { mkdir, rm, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { ChecksumStream, pipeWithCleanup } from "../backup/encoding/checksum-stream.ts";
import { decodeBackupStream, parseEncodingSuffix } from "../backup/encoding/backup-encoding.ts";
import type { BackupStore } from "../backup/store/backup-store.ts";
import type { Context } from "../../engine/context.ts";
import { assertLocalFreeSpace } from "../backup/free-space.ts";
import { findAofOffsetAfterTime } from "../../redis/aof-format.ts";
import { findFlush, FLUSH_SEARCH_MS, type FlushSearch } from "./flush-search.ts";
import {
  formatArchiveTime,
  getAofChainBytes,
  selectSegmentsUpTo,
  type ArchiveChain,
  type StoredAofChainFile,
} from "./archive-chain.ts";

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

const AOF_DIR_NAME = "appendonlydir";
const BASE_FILE_NAME = "appendonly.aof.1.base.rdb";
const INCREMENT_FILE_NAME = "appendonly.aof.1.incr.aof";

/**
 * Builds an AOF directory from a chain and returns its path.
 *
 * @param time the recovery target (Unix time in ms); all commands of that second are included
 */
export async function rebuildAofDirectory(
  request: BackupDownloadOptions,
  chain: ArchiveChain,
  time: number,
): Promise<string> {
  const { dir, action, onBytes } = request;
  const aofDir = join(dir, AOF_DIR_NAME);
  await rm(aofDir, { recursive: true, force: true }); // left by an earlier attempt with a damaged chain
  await mkdir(aofDir, { mode: 0o700 });
  const segments = selectSegmentsUpTo(
    chain,
    time + (request.beforeFlushOf === undefined ? 0 : FLUSH_SEARCH_MS),
  );
  const total = getAofChainBytes({ ...chain, segments });
  let downloadedBytes = 0;
  const download = async (part: StoredAofChainFile, to: string) => {
    await appendChainFile(request, part, join(aofDir, to), (bytes) =>
      onBytes(downloadedBytes + bytes, total),
    );
    downloadedBytes += part.bytes;
  };
  const plainBytes = segments.reduce((sum, { start, end }) => sum + end - start, chain.base.plainBytes);
  await assertLocalFreeSpace(aofDir, plainBytes, action);
  await download(chain.base, BASE_FILE_NAME);
  const increment = join(aofDir, INCREMENT_FILE_NAME);
  await writeFile(increment, "", { mode: 0o600 });
  let lastSegmentStart = 0;
  for (const segment of segments) {
    lastSegmentStart = (await stat(increment)).size;
    await download({ ...segment, plainBytes: segment.end - segment.start }, INCREMENT_FILE_NAME);
  }
  if (request.beforeFlushOf === undefined) await truncateAfter(request, increment, lastSegmentStart, time);
  else await truncateBeforeFlush(request, increment, time, request.beforeFlushOf);
  const manifest = join(aofDir, "appendonly.aof.manifest");
  await writeFile(
    manifest,
    `file ${BASE_FILE_NAME} seq 1 type b\nfile ${INCREMENT_FILE_NAME} seq 1 type i\n`,
    { mode: 0o600 },
  );
  return aofDir;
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

/** Removes the first flush after `time` (Unix time in ms), and all later commands. Without a flush, removes all that are later than `time`. */
async function truncateBeforeFlush(
  request: BackupDownloadOptions,
  file: string,
  time: number,
  isSelected: FlushSearch["isSelected"],
): Promise<void> {
  const { ctx, signal } = request;
  const { directives } = ctx.topology.redis.nodes[0];
  const second = Math.floor(time / 1000);
  const flush = await findFlush(createReadStream(file, { signal }), { second, isSelected, directives });
  if (flush !== null) {
    ctx.report(`using every write before the flush at ${formatArchiveTime(flush.second * 1000)}`);
    return truncate(file, flush.offset);
  }
  ctx.report(
    `warning: the archive has no flush in the minute after ${formatArchiveTime(time)}, so the data is from that time; if the flush is recent, run ${formatAdvice(vedette`backup archive`)} and try again`,
    { level: "warn" },
  );
  return truncateAfter(request, file, 0, time);
}

async function appendChainFile(
  { store, identities, action, signal }: BackupDownloadOptions,
  { file, bytes, sha256, plainBytes }: StoredAofChainFile,
  to: string,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const stored = new ChecksumStream(onBytes, bytes);
  const next = advise`choose a time before this file was archived, or run ${vedette`restore latest`} to restore the newest verified backup`;
  try {
    const source = pipeWithCleanup(await store.open(file), stored);
    // An encrypted chain without `recipientsSha256` can end with unencrypted files.
    const plain = await decodeBackupStream(source, parseEncodingSuffix(file), identities);
    const bounded = pipeWithCleanup(plain, new ChecksumStream(() => {}, plainBytes));
    await writeStreamToFile(bounded, to, { flags: "a", signal });
  } catch (cause) {
    signal.throwIfAborted();
    if (cause instanceof VedetteError) throw cause;
    throw new VedetteError(`${action}: reading ${file} from ${store.location}`, { cause, next });
  }
  if (stored.bytes === bytes && stored.sha256() === sha256) return;
  throw new VedetteError(
    `${action}: ${file} in ${store.location} does not match the size or checksum in its manifest`,
    { next },
  );
}
