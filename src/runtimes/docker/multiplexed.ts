import type { NodeId } from "../../topology/model.ts";
import { unlessMissing, type Engine } from "./engine.ts";

/** A container's log, each line behind its time; null when there is no such container. `since`: an ISO date, or "". */
export async function readLog(
  engine: Engine,
  node: NodeId,
  container: string,
  since: string,
): Promise<string | null> {
  const query = {
    stdout: true,
    stderr: true,
    timestamps: true,
    ...(since !== "" && { since: (Date.parse(since) / 1000).toFixed(3) }),
  };
  const ask = { doing: `reading the log of ${node}`, query };
  return unlessMissing(engine.stream("GET", `/containers/${container}/logs`, ask).then(demultiplex));
}

/**
 * The texts of a stream in which the engine mixes a container's stdout and stderr: frames of one byte for which of
 * the two, three zeros, four bytes of length, and that many of text.
 */
export async function demultiplex(stream: AsyncIterable<Buffer>): Promise<string> {
  const texts: Buffer[] = [];
  for await (const { bytes } of frames(stream)) texts.push(bytes);
  return Buffer.concat(texts).toString("utf8");
}

/** The same while they come, in pieces of any size. */
export async function* frames(
  stream: AsyncIterable<Buffer>,
): AsyncGenerator<{ source: "stdout" | "stderr"; bytes: Buffer }> {
  let source: "stdout" | "stderr" = "stdout";
  let left = 0; // of the frame that we are in
  let rest: Buffer = Buffer.alloc(0); // of a header that is not whole yet
  for await (const chunk of stream) {
    let bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (left > 0 ? bytes.length > 0 : bytes.length >= HEADER) {
      if (left === 0) {
        source = bytes[0] === STDERR ? "stderr" : "stdout";
        left = bytes.readUInt32BE(4);
        bytes = bytes.subarray(HEADER);
        continue;
      }
      const part = bytes.subarray(0, left);
      left -= part.length;
      bytes = bytes.subarray(part.length);
      yield { source, bytes: part };
    }
    rest = bytes;
  }
}

const HEADER = 8;
const STDERR = 2;
