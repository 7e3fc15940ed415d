import { createWriteStream } from "node:fs";
import { pipeline } from "node:stream/promises";

interface StreamToFileOptions {
  /** Replace the file (`w`, the default), require a new one (`wx`), append to it (`a`), or write at `start` (`r+`). */
  flags?: "w" | "wx" | "a" | "r+";
  start?: number | undefined;
  /** Sync the content to disk before closing the file. */
  flush?: boolean;
  /** Cannot interrupt a source that is a blocked generator. */
  signal?: AbortSignal;
}

/**
 * Writes a stream to a file. A new file is readable only by its owner. A failure can leave a partial file.
 *
 * Settles only after the file is closed, so the caller can delete or continue it. If the source fails,
 * `pipeline` alone can reject while the file is still being created or written.
 *
 * @throws the error of the source or the file, or an `AbortError`
 */
export async function writeStreamToFile(
  source: AsyncIterable<Uint8Array | string>,
  path: string,
  { flags = "w", flush = false, start, signal }: StreamToFileOptions = {},
): Promise<void> {
  const file = createWriteStream(path, { flags, flush, start, mode: 0o600 });
  const closed = new Promise<void>((resolve) => file.once("close", resolve));
  try {
    await pipeline(source, file, { signal });
  } finally {
    file.destroy();
    await closed;
  }
}
