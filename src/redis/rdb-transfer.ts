import { once } from "node:events";
import { VedetteError } from "../base/errors.ts";
import type { ConnectOptions } from "./connection.ts";
import { buildAuthCommands, encodeRespCommand, openSocket } from "./replication-stream.ts";
import { assertTrustedSocketOwner } from "./socket-owner.ts";

/** The maximum size of a reply line before the RDB, in bytes. */
const MAX_LINE_BYTES = 64 * 1024;

/**
 * Streams a new RDB of a server, as `redis-cli --rdb` does. The server forks, and lists the reader as a replica at port 0
 * in the meantime. It sends a newline every second until the RDB is ready, so `timeoutMs` does not limit the save.
 *
 * @throws {VedetteError} if the server refuses, or the transfer is incomplete
 */
export async function* readRdbFromServer(options: ConnectOptions): AsyncGenerator<Buffer> {
  const socket = openSocket(options).on("error", () => {}); // each `await` below receives the error too
  socket.setTimeout(options.timeoutMs, () => socket.destroy(new Error("the server is not responding")));
  const commands = [
    ...buildAuthCommands(options),
    ["REPLCONF", "capa", "eof", "rdb-only", "1"],
    ["PSYNC", "?", "-1"],
  ];
  // Redis rejects `PSYNC` while a reply is pending (syncCommand).
  const sendNextCommand = () => {
    const command = commands.shift();
    if (command !== undefined) socket.write(encodeRespCommand(command));
  };
  try {
    await once(socket, options.tls ? "secureConnect" : "connect");
    if (options.password) await assertTrustedSocketOwner(socket, options);
    sendNextCommand();
    yield* parseRdbTransfer(socket, sendNextCommand);
  } catch (cause) {
    throw new VedetteError(`reading the RDB of ${options.host}:${options.port}`, { cause });
  } finally {
    socket.destroy();
  }
}

/**
 * Extracts the RDB from a master's replies. A disk-based transfer starts with `$LENGTH`. A diskless one starts with
 * `$EOF:MARK` and ends with that mark (rdbSaveRioWithEOFMark).
 *
 * @param onReply called for each successful reply before the RDB
 */
export async function* parseRdbTransfer(
  chunks: AsyncIterable<Buffer>,
  onReply: () => void,
): AsyncGenerator<Buffer> {
  let pending: Buffer = Buffer.alloc(0);
  let end: { mark: Buffer } | { remainingBytes: number } | null = null;
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk]);
    while (end === null && pending.includes("\n")) {
      const length = pending.indexOf("\n") + 1;
      const line = pending.toString("latin1", 0, length).trim();
      pending = pending.subarray(length);
      if (line.startsWith("$EOF:")) end = { mark: Buffer.from(line.slice(5), "latin1") };
      else if (/^\$\d+$/.test(line)) end = { remainingBytes: Number(line.slice(1)) };
      else if (/^(?:\+|-ERR .*without any password)/.test(line)) onReply();
      else if (line !== "") throw new Error(line.replace(/^-/, "").slice(0, 300));
    }
    if (end === null) {
      if (pending.length > MAX_LINE_BYTES) throw new Error("the server at this address is not Redis");
    } else if ("mark" in end) {
      // The last bytes may be the start of the mark.
      const length = Math.max(0, pending.length - end.mark.length);
      yield pending.subarray(0, length);
      pending = pending.subarray(length);
      if (pending.equals(end.mark)) return;
    } else {
      yield pending.subarray(0, end.remainingBytes);
      end.remainingBytes -= pending.length;
      pending = Buffer.alloc(0);
      if (end.remainingBytes <= 0) return;
    }
  }
  throw new Error("the server closed the connection");
}
