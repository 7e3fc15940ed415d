import { once } from "node:events";
import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { VedetteError } from "../base/errors.ts";
import type { ConnectOptions } from "./connection.ts";
import { assertTrustedSocketOwner } from "./socket-owner.ts";

/** The maximum size of a reply line during the replication handshake, in bytes. */
const MAX_HANDSHAKE_LINE_BYTES = 64 * 1024;

/**
 * A byte range of a replication stream, from the offset `from` (inclusive) to the offset
 * `ReplicationRange.until` (exclusive).
 */
export interface ReplicationRange {
  replId: string;
  from: number;
  until: number;
}

/**
 * Streams a range of a server's replication backlog, by requesting a partial resync as a replica would. No
 * full resync is needed. The server counts the reader as a replica while it reads.
 *
 * @param announced the address under which the server lists the reader in `INFO replication`; null lists it
 *   at port 0
 * @throws `VedetteError` if the range is not in the server's backlog
 */
export async function* readReplicationBacklog(
  options: ConnectOptions,
  { replId, from, until }: ReplicationRange,
  announced: { host: string; port: number } | null = null,
): AsyncGenerator<Buffer> {
  if (until <= from) return;
  const action = `reading the replication backlog of ${options.host}:${options.port} from offset ${from}`;
  const socket = openSocket(options);
  // Each `await` below handles socket errors itself. This listener prevents an error between them from
  // crashing the process.
  socket.on("error", () => {});
  socket.setTimeout(options.timeoutMs, () => socket.destroy(new Error("the server is not responding")));
  // Send the handshake commands one at a time: Redis rejects `PSYNC` while a reply is pending (syncCommand).
  const address =
    announced === null ? [] : ["ip-address", announced.host, "listening-port", String(announced.port)];
  const handshake = [
    ...buildAuthCommands(options),
    ["REPLCONF", ...address, "capa", "psync2"],
    ["PSYNC", replId, String(from)],
  ];
  const sendNextCommand = () => socket.write(encodeRespCommand(handshake[0] ?? []));
  let reply = Buffer.alloc(0);
  let remainingBytes = until - from;
  try {
    await once(socket, options.tls ? "secureConnect" : "connect");
    if (options.password) await assertTrustedSocketOwner(socket, options);
    sendNextCommand();
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      let rest = chunk;
      if (handshake.length > 0) {
        reply = Buffer.concat([reply, chunk]);
        const end = reply.indexOf("\n");
        if (end === -1 && reply.length > MAX_HANDSHAKE_LINE_BYTES)
          throw new Error("the server at this address is not Redis");
        if (end === -1) continue;
        assertHandshakeReply(action, reply.toString("latin1", 0, end).trim(), handshake.length === 1);
        rest = reply.subarray(end + 1);
        reply = Buffer.alloc(0);
        handshake.shift();
        if (handshake.length > 0) sendNextCommand();
      }
      if (rest.length === 0) continue;
      yield rest.subarray(0, remainingBytes);
      remainingBytes -= rest.length;
      if (remainingBytes <= 0) return;
    }
    throw new VedetteError(`${action}: the server closed the connection`);
  } catch (cause) {
    throw cause instanceof VedetteError ? cause : new VedetteError(action, { cause });
  } finally {
    socket.destroy();
  }
}

/** Returns the `AUTH` command for a raw connection, or nothing without a password. */
export function buildAuthCommands({ username, password }: ConnectOptions): string[][] {
  return password ? [["AUTH", ...(username ? [username] : []), password]] : [];
}

/** Starts to open a raw connection to a server. */
export function openSocket({ host, port, via, tls }: ConnectOptions): Socket {
  const target = via ?? { host, port };
  return tls ? connectTls({ ...target, ...tls }) : connectPlain(target);
}

/**
 * Throws unless a handshake reply is acceptable. Tolerates the `AUTH` error of a server without a password.
 * `PSYNC` must return `+CONTINUE`, so a full resync is never accepted.
 */
function assertHandshakeReply(action: string, reply: string, isPsync: boolean): void {
  const isAccepted = isPsync
    ? reply.startsWith("+CONTINUE")
    : !/^-(?!ERR .*without any password)/.test(reply);
  if (isAccepted) return;
  const reason = reply.startsWith("+FULLRESYNC")
    ? "the backlog no longer contains this range"
    : reply.slice(1);
  throw new VedetteError(`${action}: ${reason}`);
}

/** Encodes a command in RESP, the format used on the wire and in append-only files. */
export function encodeRespCommand(argv: readonly (string | Buffer)[]): Buffer {
  const parts: Buffer[] = [];
  // Creating a buffer is the main cost, so adjacent text is joined first.
  let text = `*${argv.length}\r\n`;
  for (const arg of argv)
    if (typeof arg === "string") text += `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`;
    else {
      parts.push(Buffer.from(`${text}$${arg.length}\r\n`), arg);
      text = "\r\n";
    }
  return Buffer.concat([...parts, Buffer.from(text)]);
}
