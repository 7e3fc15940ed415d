import { Readable } from "node:stream";
import { createGunzip, gzip } from "node:zlib";
import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import type { BackupCompression } from "../../../config/settings/backup-settings.ts";
import { STREAM_CHUNK_BYTES, pipeWithCleanup } from "./checksum-stream.ts";
import { getErrorCode, listErrorChain } from "../../../base/errors.ts";

/** The implementation of each value of `backup.compression`. */
export const COMPRESSIONS: Record<
  BackupCompression,
  Record<"compress" | "decompress", (input: Readable) => Readable>
> = {
  none: { compress: (plain) => plain, decompress: (stored) => stored },
  gzip: {
    compress: (plain) => Readable.from(gzipBlocks(plain), { objectMode: false }),
    decompress: (stored) => pipeWithCleanup(stored, createGunzip({ chunkSize: STREAM_CHUNK_BYTES })),
  },
};

const compress = promisify(gzip);

/**
 * Higher gzip levels save a few percent at several times the CPU cost, because Redis already compresses long
 * strings.
 */
const GZIP_LEVEL = 1;

const GZIP_BLOCK_BYTES = 4 * 1024 * 1024;

/**
 * The maximum number of blocks that are compressed in parallel. Each needs up to twice its size in memory,
 * and more would outpace the disk.
 */
const MAX_PARALLEL_BLOCKS = 4;

/**
 * Compresses blocks in parallel, because one core compresses more slowly than a node saves. Leaves one core
 * free for the nodes.
 *
 * The output is a sequence of gzip members, which `gunzip` reads as one file (RFC 1952, section 2.2).
 */
async function* gzipBlocks(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const concurrency = Math.max(1, Math.min(availableParallelism() - 1, MAX_PARALLEL_BLOCKS));
  const queue: Promise<Buffer>[] = [];
  for await (const block of splitIntoBlocks(source)) {
    const compressed = compress(block, { level: GZIP_LEVEL });
    compressed.catch(() => {}); // The error is thrown when this block is awaited.
    queue.push(compressed);
    const first = queue.length < concurrency ? undefined : queue.shift();
    if (first !== undefined) yield await first;
  }
  for (const pending of queue) yield await pending;
}

/**
 * Splits a stream into blocks. Yields one empty block for empty input, because an empty file is not valid
 * gzip.
 */
async function* splitIntoBlocks(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let pieces: Buffer[] = [];
  let size = 0;
  let hasYielded = false;
  for await (const chunk of source) {
    pieces.push(chunk);
    size += chunk.length;
    if (size < GZIP_BLOCK_BYTES) continue;
    yield Buffer.concat(pieces);
    [pieces, size, hasYielded] = [[], 0, true];
  }
  if (size > 0 || !hasYielded) yield Buffer.concat(pieces);
}

/** Returns true if gunzip, age or a size limit has rejected the data. An error with any other code comes from the local disk. */
export function isCorruptDataError(error: unknown): boolean {
  const code = getErrorCode(listErrorChain(error).at(-1));
  return code === null || code.startsWith("Z_");
}
