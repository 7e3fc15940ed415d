import { createHash } from "node:crypto";
import { Transform, Writable, type Readable, type TransformCallback } from "node:stream";
import { pipeline } from "node:stream/promises";

/** The buffer size of backup streams, in bytes. */
export const STREAM_CHUNK_BYTES = 1024 * 1024;

/** A stream has exceeded its size limit. The excess bytes were not passed on. */
export class StreamTooLongError extends Error {
  constructor(maxBytes: number) {
    super(`the data exceeds the limit of ${maxBytes} bytes`);
  }
}

/**
 * A pass-through stream that counts its bytes, computes their SHA-256, and fails if it exceeds a size limit.
 */
export class ChecksumStream extends Transform {
  bytes = 0;
  private checksum: string | null = null;
  private readonly hash = createHash("sha256");

  constructor(
    private readonly onBytes: (bytes: number) => void = () => {},
    private readonly maxBytes = Infinity,
    private readonly isHashed = true,
  ) {
    super({ readableHighWaterMark: STREAM_CHUNK_BYTES, writableHighWaterMark: STREAM_CHUNK_BYTES });
  }

  override _transform(chunk: Buffer, _: BufferEncoding, done: TransformCallback): void {
    this.bytes += chunk.length;
    if (this.bytes > this.maxBytes) return done(new StreamTooLongError(this.maxBytes));
    if (this.isHashed) this.hash.update(chunk);
    this.onBytes(this.bytes);
    done(null, chunk);
  }

  /** Returns the SHA-256 in hex. Call it only after the stream has finished. */
  sha256(): string {
    this.checksum ??= this.hash.digest("hex");
    return this.checksum;
  }
}

/**
 * Pipes `source` into `stage`. Unlike `pipe`, it forwards errors and destroys the source when the reader
 * closes.
 */
export function pipeWithCleanup(source: Readable, stage: Transform): Readable {
  if (source.errored !== null) stage.destroy(source.errored);
  source.once("error", (error) => stage.destroy(error));
  stage.once("close", () => source.destroy());
  return source.pipe(stage);
}

/** Consumes a stream and returns its SHA-256, or null if the stream exceeds the size limit. */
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
