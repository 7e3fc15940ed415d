import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import { createReadStream } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { ChainSegment } from "../format/archive-chain.ts";
import {
  type FetchStoredFileRequest,
  fetchStoredFile,
  readStoredFile,
} from "../../store/checked-download.ts";
import { assertLocalFreeSpace } from "../../store/free-space.ts";
import { readFileChunks } from "../../../base/file-chunks.ts";
import { STREAM_CHUNK_BYTES } from "../../store/encoding/checksum-stream.ts";

/** A quiet cluster has thousands of small segments, whose time is mostly the store's latency. `bytes` bounds the disk space beyond the next segment. */
const AHEAD = { segments: 16, bytes: 64 * 1024 * 1024 };

/** A larger segment waits in a file. */
const MAX_MEMORY_BYTES = 256 * 1024;

export interface DownloadRequest extends Omit<FetchStoredFileRequest, "onBytes"> {
  /** A private directory for the downloads. */
  dir: string;
}

/**
 * Yields the commands of a segment from a byte offset on.
 *
 * @param reusesBuffer lets each chunk overwrite the one before it, which saves memory
 */
export type ReadCommands = (start: number, reusesBuffer: boolean) => AsyncIterable<Buffer>;

/**
 * Downloads segments ahead, and yields each in turn once it has matched its checksum. Its commands can be read until the next
 * one is requested. Throws like `fetchStoredFile`, at the turn of the segment that has failed.
 */
export async function* downloadSegments(
  request: DownloadRequest,
  segments: readonly ChainSegment[],
): AsyncGenerator<[ChainSegment, ReadCommands]> {
  const done = new AbortController();
  const signal = AbortSignal.any([request.signal, done.signal]);
  setMaxListeners(0, signal);
  const downloads = new Map<ChainSegment, { path: string; read: Promise<ReadCommands> }>();
  const start = (segment: ChainSegment): { path: string; read: Promise<ReadCommands> } =>
    downloads.getOrInsertComputed(segment, () => {
      const path = join(request.dir, randomUUID());
      const read = download({ ...request, signal }, segment, path);
      read.catch(() => {}); // The error is thrown when the segment's turn comes.
      return { path, read };
    });
  try {
    for (const [index, segment] of segments.entries()) {
      const { path, read } = start(segment);
      let bytes = 0;
      for (const next of segments.slice(index + 1, index + AHEAD.segments)) {
        if (bytes < AHEAD.bytes) start(next);
        bytes += next.end - next.start;
      }
      yield [segment, await read];
      if (segment.end - segment.start > MAX_MEMORY_BYTES) await rm(path);
      downloads.delete(segment);
    }
  } finally {
    done.abort();
    for (const { path, read } of downloads.values())
      await read.catch(() => {}).then(() => rm(path, { force: true }));
  }
}

async function download(
  request: DownloadRequest,
  segment: ChainSegment,
  path: string,
): Promise<ReadCommands> {
  const expected = { ...segment, plainBytes: segment.end - segment.start };
  if (expected.plainBytes <= MAX_MEMORY_BYTES) {
    const content = Buffer.concat(await Array.fromAsync(readStoredFile(request, expected)));
    return async function* (start) {
      yield content.subarray(start);
    };
  }
  if (expected.plainBytes > AHEAD.bytes)
    await assertLocalFreeSpace(request.dir, expected.plainBytes, request.action);
  await fetchStoredFile(request, expected, { path });
  return (start, reusesBuffer) =>
    reusesBuffer
      ? readFileChunks(path, start)
      : createReadStream(path, { start, highWaterMark: STREAM_CHUNK_BYTES });
}
