import { open } from "node:fs/promises";

const CHUNK_BYTES = 512 * 1024;

/**
 * Yields a file from `start` on. Each chunk overwrites the one before it, because a stream's buffers would pile up until the
 * next garbage collection.
 */
export async function* readFileChunks(path: string, start: number): AsyncGenerator<Buffer> {
  await using file = await open(path);
  const last = (await file.stat()).size;
  const buffer = Buffer.allocUnsafe(Math.max(0, Math.min(CHUNK_BYTES, last - start)));
  for (let position = start; position < last;) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(buffer.length, last - position), position);
    if (bytesRead === 0) throw new Error(`${path} was truncated while it was read`);
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}
