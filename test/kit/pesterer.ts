import { connect as dial, type Socket } from "node:net";
import { connect as dialSecurely } from "node:tls";
import type { Access } from "../../src/redis/access.ts";

/** How soon one comes again after it was ended: ms. */
const AGAIN_MS = 20;

/** The amount that a server reads from a client at once (PROTO_IOBUF_LEN), and more. */
const BURST_BYTES = 64 * 1024;

/**
 * Asks a server the same thing over many connections without a pause, reads no answer, and comes again whenever it is ended.
 * Returns what makes it stop.
 */
export function pester(
  { host, port }: { host: string; port: number },
  { username, password, tls }: Access,
  question: string,
  connections: number,
): () => void {
  const burst = `${question}\r\n`.repeat(Math.ceil(BURST_BYTES / question.length));
  const open = new Set<Socket>();
  let isOver = false;
  const come = () => {
    if (isOver) return;
    const socket = tls === null ? dial(port, host) : dialSecurely({ ...tls, host, port });
    open.add(socket);
    const ask = () => socket.write(burst);
    socket
      .on("error", () => {})
      .on("drain", ask)
      .on("close", () => {
        open.delete(socket);
        setTimeout(come, AGAIN_MS);
      });
    socket.write(`AUTH ${username} ${password}\r\n`);
    ask();
    socket.resume();
  };
  for (let count = 0; count < connections; count += 1) come();
  return () => {
    isOver = true;
    for (const socket of open) socket.destroy();
  };
}
