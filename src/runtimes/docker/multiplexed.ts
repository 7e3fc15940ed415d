import type { NodeId } from "../../topology/model.ts";
import { nullIfNotFound, type DockerEngine } from "./engine.ts";

/** A container's log, each line behind its time; null when there is no such container. `since`: an ISO date, or "". */
export async function readContainerLog(
  engine: DockerEngine,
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
  const options = { action: `reading the log of ${node}`, query };
  return nullIfNotFound(engine.stream("GET", `/containers/${container}/logs`, options).then(demultiplex));
}

/**
 * The texts of a stream in which the engine mixes a container's stdout and stderr: frames of one byte for which of
 * the two, three zeros, four bytes of length, and that many of text.
 */
export async function demultiplex(stream: AsyncIterable<Buffer>): Promise<string> {
  const payloads: Buffer[] = [];
  for await (const { bytes } of decodeDockerFrames(stream)) payloads.push(bytes);
  return Buffer.concat(payloads).toString("utf8");
}

/** The same while they come, in pieces of any size. */
export async function* decodeDockerFrames(
  stream: AsyncIterable<Buffer>,
): AsyncGenerator<{ source: "stdout" | "stderr"; bytes: Buffer }> {
  let source: "stdout" | "stderr" = "stdout";
  let remaining = 0; // of the frame that we are in
  let partialHeader: Buffer = Buffer.alloc(0); // of a header that is not whole yet
  for await (const chunk of stream) {
    let bytes = partialHeader.length === 0 ? chunk : Buffer.concat([partialHeader, chunk]);
    while (remaining > 0 ? bytes.length > 0 : bytes.length >= FRAME_HEADER_BYTES) {
      if (remaining === 0) {
        source = bytes[0] === STDERR_STREAM_TYPE ? "stderr" : "stdout";
        remaining = bytes.readUInt32BE(4);
        bytes = bytes.subarray(FRAME_HEADER_BYTES);
        continue;
      }
      const part = bytes.subarray(0, remaining);
      remaining -= part.length;
      bytes = bytes.subarray(part.length);
      yield { source, bytes: part };
    }
    partialHeader = bytes;
  }
}

const FRAME_HEADER_BYTES = 8;
const STDERR_STREAM_TYPE = 2;
