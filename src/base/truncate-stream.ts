import { Readable } from "node:stream";

/** Returns the first `maxBytes` of a byte stream, and destroys the stream if it has more. */
export function truncateStream(source: Readable, maxBytes: number): Readable {
  async function* readChunks(): AsyncGenerator<Buffer> {
    let remainingBytes = Math.max(0, maxBytes);
    for await (const chunk of source as AsyncIterable<Buffer>) {
      yield chunk.subarray(0, remainingBytes);
      remainingBytes -= chunk.length;
      if (remainingBytes < 0) return;
    }
  }
  const truncated = Readable.from(readChunks(), { objectMode: false });
  // A generator that waits for a chunk, or has not started, would keep the source open.
  const destroy = truncated._destroy.bind(truncated);
  truncated._destroy = (error, callback) => {
    source.destroy();
    destroy(error, callback);
  };
  return truncated;
}
