import { connect as dial, type Socket } from "node:net";
import { connect as dialSecurely } from "node:tls";
import type { ConnectionCredentials } from "../../../src/redis/access.ts";

/** The delay before a closed connection is reopened. */
const RECONNECT_DELAY_MS = 20;

/** The size of one burst of commands. It exceeds what Redis reads from a client at once (PROTO_IOBUF_LEN). */
const BURST_BYTES = 64 * 1024;

/**
 * Floods a server with one command over many connections. Discards the replies and reopens every connection
 * that is closed.
 * @returns a function that stops the flood
 */
export function startCommandFlood(
  { host, port }: { host: string; port: number },
  { username, password, tls }: ConnectionCredentials,
  command: string,
  connections: number,
): () => void {
  const burst = `${command}\r\n`.repeat(Math.ceil(BURST_BYTES / command.length));
  const sockets = new Set<Socket>();
  let isStopped = false;
  const openConnection = () => {
    if (isStopped) return;
    const socket = tls === null ? dial(port, host) : dialSecurely({ ...tls, host, port });
    sockets.add(socket);
    const sendBurst = () => socket.write(burst);
    socket
      .on("error", () => {})
      .on("drain", sendBurst)
      .on("close", () => {
        sockets.delete(socket);
        setTimeout(openConnection, RECONNECT_DELAY_MS);
      });
    socket.write(`AUTH ${username} ${password}\r\n`);
    sendBurst();
    socket.resume();
  };
  for (let count = 0; count < connections; count += 1) openConnection();
  return () => {
    isStopped = true;
    for (const socket of sockets) socket.destroy();
  };
}
