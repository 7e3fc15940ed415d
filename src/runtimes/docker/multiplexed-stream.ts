import type { NodeId } from "../../config/topology.ts";
import { nullIfNotFound, type DockerEngine } from "./docker-engine.ts";

/**
 * Returns a container's log with a timestamp before each line, or null if the container does not exist.
 * `since` is an ISO date, or "" for the full log.
 */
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
 * Returns the text of a stream in which Docker multiplexes a container's stdout and stderr. Each frame has
 * one byte for the stream type, three zero bytes, a four-byte length, and the payload.
 */
export async function demultiplex(stream: AsyncIterable<Buffer>): Promise<string> {
  const payloads: Buffer[] = [];
  for await (const { bytes } of decodeDockerFrames(stream)) payloads.push(bytes);
  return Buffer.concat(payloads).toString("utf8");
}

/**
 * Yields the payloads of a multiplexed Docker stream as they arrive. A frame may be split into chunks of any
 * size.
 */
export async function* decodeDockerFrames(
  stream: AsyncIterable<Buffer>,
): AsyncGenerator<{ source: "stdout" | "stderr"; bytes: Buffer }> {
  let source: "stdout" | "stderr" = "stdout";
  let remaining = 0; // bytes remaining in the current frame
  let partialHeader: Buffer = Buffer.alloc(0); // the start of an incomplete header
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
