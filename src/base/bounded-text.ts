import prettyBytes from "pretty-bytes";

/** Signals that a file or object has a name that Vedette uses, but was not created by Vedette. */
export class NotCreatedByVedetteError extends Error {}

/**
 * Reads text from an untrusted, possibly endless source, and buffers no more than the given limit.
 *
 * @throws `NotCreatedByVedetteError` if the source exceeds the limit
 */
export async function readBoundedText(source: AsyncIterable<Uint8Array>, maxBytes: number): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    bytes += chunk.length;
    if (bytes > maxBytes)
      throw new NotCreatedByVedetteError(`the content exceeds the size limit of ${prettyBytes(maxBytes)}`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}
