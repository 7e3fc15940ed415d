import type { NodeId } from "../../config/topology.ts";
import { CONTAINER_LOG_LIMITS } from "../shared/logs/log-mirrors.ts";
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
    tail: String(CONTAINER_LOG_LIMITS.lines),
    ...(since !== "" && { since: (Date.parse(since) / 1000).toFixed(3) }),
  };
  const options = { action: `reading the log of ${node}`, query };
  return nullIfNotFound(
    engine
      .stream("GET", `/containers/${container}/logs`, options)
      .then((log) => demultiplex(log, CONTAINER_LOG_LIMITS.bytes)),
  );
}

/**
 * Returns the text of a stream in which Docker multiplexes a container's stdout and stderr. Each frame has
 * one byte for the stream type, three zero bytes, a four-byte length, and the payload.
 *
 * @param maxBytes of a longer text, returns only the last complete lines within this size
 */
export async function demultiplex(stream: AsyncIterable<Buffer>, maxBytes = Infinity): Promise<string> {
  let payloads: Buffer[] = [];
  let length = 0;
  for await (const { bytes } of decodeDockerFrames(stream)) {
    payloads.push(bytes);
    length += bytes.length;
    // Keep one extra byte, which shows that the text was cut.
    if (length > 2 * maxBytes)
      [payloads, length] = [[Buffer.concat(payloads).subarray(-maxBytes - 1)], maxBytes + 1];
  }
  const all = Buffer.concat(payloads);
  const start = length > maxBytes ? all.indexOf("\n", length - maxBytes - 1) + 1 || length : 0;
  return all.toString("utf8", start);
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
