import { createHash } from "node:crypto";
import { Transform, Writable, type Readable, type TransformCallback } from "node:stream";
import { pipeline } from "node:stream/promises";

/** Bytes that are handed on at a time. */
export const STREAM_CHUNK_BYTES = 1024 * 1024;

/** More has come than there should be; nothing of that was handed on. */
export class StreamTooLongError extends Error {
  constructor(maxBytes: number) {
    super(`it is longer than the ${maxBytes} bytes that it should have`);
  }
}

/** Counts and sums up what passes, and lets no more than `most` bytes through. */
export class ChecksumStream extends Transform {
  bytes = 0;
  private checksum: string | null = null;
  private readonly hash = createHash("sha256");

  constructor(
    private readonly onBytes: (bytes: number) => void = () => {},
    private readonly maxBytes = Infinity,
  ) {
    super({ readableHighWaterMark: STREAM_CHUNK_BYTES, writableHighWaterMark: STREAM_CHUNK_BYTES });
  }

  override _transform(chunk: Buffer, _: BufferEncoding, done: TransformCallback): void {
    this.bytes += chunk.length;
    if (this.bytes > this.maxBytes) return done(new StreamTooLongError(this.maxBytes));
    this.hash.update(chunk);
    this.onBytes(this.bytes);
    done(null, chunk);
  }

  /** Only at the end. */
  sha256(): string {
    this.checksum ??= this.hash.digest("hex");
    return this.checksum;
  }
}

/** As pipe, but errors go on, and a reader that has enough ends the source. */
export function pipeWithCleanup(source: Readable, stage: Transform): Readable {
  source.once("error", (error) => stage.destroy(error));
  stage.once("close", () => source.destroy());
  return source.pipe(stage);
}

/** Reads a stream for its SHA-256 alone; null when it goes on after `most` bytes. */
export async function computeStreamSha256(
  stream: Readable,
  maxBytes: number,
  signal: AbortSignal,
): Promise<string | null> {
  const meter = new ChecksumStream(() => {}, maxBytes);
  try {
    await pipeline(stream, meter, new Writable({ write: (_chunk, _encoding, done) => done() }), { signal });
  } catch (error) {
    if (error instanceof StreamTooLongError) return null;
    throw error;
  }
  return meter.sha256();
}
