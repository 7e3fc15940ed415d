import prettyBytes from "pretty-bytes";

/** Something that is there under a name of ours, and that we have never made. */
export class NotOurs extends Error {}

/** Text that somebody else sends or has written, which may go on for ever: no more than `mostBytes` are held. Throws NotOurs when there is more. */
export async function textWithin(source: AsyncIterable<Uint8Array>, mostBytes: number): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    bytes += chunk.length;
    if (bytes > mostBytes)
      throw new NotOurs(`it is larger than ${prettyBytes(mostBytes)}, as none of ours is`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}
