import prettyBytes from "pretty-bytes";

/** Something that is there under a name of ours, and that we have never made. */
export class ForeignContentError extends Error {}

/** Text that somebody else sends or has written, which may go on for ever: no more than `mostBytes` are held. Throws NotOurs when there is more. */
export async function readBoundedText(source: AsyncIterable<Uint8Array>, maxBytes: number): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    bytes += chunk.length;
    if (bytes > maxBytes)
      throw new ForeignContentError(`it is larger than ${prettyBytes(maxBytes)}, as none of ours is`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}
