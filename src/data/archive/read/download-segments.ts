import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import { open, rm, writeFile, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import type { ChainSegment } from "../format/archive-chain.ts";
import { type FetchStoredFileRequest, readStoredFile } from "../../store/checked-download.ts";
import { assertLocalFreeSpace } from "../../store/free-space.ts";
import { STREAM_CHUNK_BYTES } from "../../store/encoding/checksum-stream.ts";
import { VedetteError } from "../../../base/errors.ts";

/** A quiet cluster has thousands of small segments, whose time is mostly the store's latency. `bytes` bounds the disk space beyond the next segment. */
const AHEAD = { segments: 16, bytes: 64 * 1024 * 1024 };

/** A larger segment waits in a file. */
const MAX_MEMORY_BYTES = 256 * 1024;

export interface DownloadRequest extends Omit<FetchStoredFileRequest, "onBytes"> {
  /** A directory on a disk with room for the downloads. */
  dir: string;
}

/** The commands of a segment that has matched its checksum. */
export interface Download extends AsyncDisposable {
  /** @param reusesBuffer lets each chunk overwrite the one before it, so that none pile up until the next garbage collection */
  read(start: number, reusesBuffer: boolean): AsyncIterable<Buffer>;
}

/**
 * Downloads segments ahead, and yields each in turn. Its commands can be read until the next one is requested. Throws like
 * `readStoredFile`, at the turn of the segment that has failed.
 */
export async function* downloadSegments(
  request: DownloadRequest,
  segments: readonly ChainSegment[],
): AsyncGenerator<[ChainSegment, Download]> {
  const done = new AbortController();
  const signal = AbortSignal.any([request.signal, done.signal]);
  setMaxListeners(0, signal);
  const downloads = new Map<ChainSegment, Promise<Download>>();
  const start = (segment: ChainSegment): Promise<Download> =>
    downloads.getOrInsertComputed(segment, () => {
      const download = downloadSegment({ ...request, signal }, segment);
      download.catch(() => {}); // The error is thrown when the segment's turn comes.
      return download;
    });
  try {
    for (const [index, segment] of segments.entries()) {
      const started = start(segment);
      let bytes = 0;
      for (const next of segments.slice(index + 1, index + AHEAD.segments)) {
        if (bytes < AHEAD.bytes) void start(next);
        bytes += next.end - next.start;
      }
      await using download = await started;
      downloads.delete(segment);
      yield [segment, download];
    }
  } finally {
    done.abort();
    await Promise.allSettled(downloads.values().map(async (each) => (await each)[Symbol.asyncDispose]()));
  }
}

async function downloadSegment(request: DownloadRequest, segment: ChainSegment): Promise<Download> {
  const { dir, action } = request;
  const plainBytes = segment.end - segment.start;
  const chunks = readStoredFile(request, { ...segment, plainBytes });
  if (plainBytes <= MAX_MEMORY_BYTES) {
    const content = Buffer.concat(await Array.fromAsync(chunks));
    const read = async function* (start: number): AsyncGenerator<Buffer> {
      yield content.subarray(start);
    };
    return { read, [Symbol.asyncDispose]: async () => {} };
  }
  if (plainBytes > AHEAD.bytes) await assertLocalFreeSpace(dir, plainBytes, action);
  const path = join(dir, randomUUID());
  const file = await open(path, "wx+", 0o600);
  try {
    await rm(path); // Without a name, the decrypted commands cannot outlast a killed process.
    await writeFile(file, chunks);
  } catch (cause) {
    await file.close();
    const isFromDisk = cause instanceof Error && "syscall" in cause;
    throw isFromDisk ? new VedetteError(`${action}: unpacking ${segment.file} in ${dir}`, { cause }) : cause;
  }
  return {
    read: (...args) => readChunks(file, plainBytes, ...args),
    [Symbol.asyncDispose]: () => file.close(),
  };
}

async function* readChunks(
  file: FileHandle,
  size: number,
  start: number,
  reusesBuffer: boolean,
): AsyncGenerator<Buffer> {
  let buffer: Buffer | null = null;
  for (let position = start; position < size;) {
    if (buffer === null || !reusesBuffer)
      buffer = Buffer.allocUnsafe(Math.min(STREAM_CHUNK_BYTES, size - position));
    const { bytesRead } = await file.read(buffer, { position });
    if (bytesRead === 0) throw new Error("a downloaded segment was truncated while it was read");
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}
