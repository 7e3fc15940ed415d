import { connect as dial, type Socket } from "node:net";
import { connect as dialSecurely } from "node:tls";
import type { ConnectionCredentials } from "../../src/redis/access.ts";

/** How soon one comes again after it was ended: ms. */
const RECONNECT_DELAY_MS = 20;

/** The amount that a server reads from a client at once (PROTO_IOBUF_LEN), and more. */
const BURST_BYTES = 64 * 1024;

/**
 * Asks a server the same thing over many connections without a pause, reads no answer, and comes again whenever it is ended.
 * Returns what makes it stop.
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
