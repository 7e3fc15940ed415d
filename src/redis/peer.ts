import { closeSync, openSync, readSync } from "node:fs";
import { once } from "node:events";
import { connect, Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { RedisError } from "./redis-error.ts";
import { userAt } from "./sockets.ts";

/**
 * Before a password goes out: is the server at the other end of this very connection one of ours? The port of a node that is down is
 * free for everybody on its machine. With TLS its certificate tells; of other machines, and where there is no /proc, nobody can.
 *
 * @throws RedisError of the kind `stranger`
 */
export async function assertOurs(
  stream: unknown,
  { host, port, owners }: { host: string; port: number; owners?: readonly number[] },
): Promise<void> {
  if (owners === undefined) return;
  if (!(stream instanceof Socket) || stream instanceof TLSSocket) return;
  const uid = await userOf(stream);
  if (uid === null || owners.includes(uid)) return;
  const why = `a server of another user (uid ${uid}) listens there, and was told no password`;
  throw new RedisError("stranger", `logging in to ${host}:${port}`, why);
}

/** The user of this machine whose server listens there; null for one of another machine, and where nobody can tell. */
export async function userBehind(server: { host: string; port: number }): Promise<number | null> {
  const socket = connect(server);
  try {
    await once(socket, "connect");
    return await userOf(socket);
  } finally {
    socket.destroy();
  }
}

/** Of a table that is read: enough for some hundred connections. */
const FIRST_BYTES = 128 * 1024;

/**
 * A table costs the kernel a walk over all places that it has for connections, free or not: a millisecond or two, which was the dearest
 * part of a connection. So the second one is read for those whom the first does not have.
 */
async function userOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): Promise<number | null> {
  // A Unix socket has no addresses.
  if (!localAddress || !localPort || !remoteAddress || !remotePort) return null;
  const here = { address: localAddress, port: localPort };
  const there = { address: remoteAddress, port: remotePort };
  const v4 = await ipv4();
  return userAt(v4, here, there) ?? userAt(Buffer.concat([v4, await ipv6()]), here, there);
}

const ipv4 = readTogether("/proc/net/tcp");
const ipv6 = readTogether("/proc/net/tcp6");

/** Reads once for all who ask in the same moment, and never before they asked: the rows of their connections must be there. */
function readTogether(file: string): () => Promise<Buffer> {
  let next: Promise<Buffer> | null = null;
  return () =>
    (next ??= new Promise<void>((resolve) => setImmediate(resolve)).then(() => {
      next = null;
      return read(file);
    }));
}

/**
 * At once and into one buffer, since the kernel gives a page a time. Anybody can open and close tens of thousands of connections: then
 * `readFile`, which waits for each page or has a buffer for each, took longer than a node has to answer.
 */
function read(file: string): Buffer {
  let table = Buffer.allocUnsafe(FIRST_BYTES);
  let length = 0;
  try {
    const fd = openSync(file, "r");
    try {
      for (;;) {
        const got = readSync(fd, table, length, table.length - length, null);
        if (got === 0) return table.subarray(0, length);
        length += got;
        if (length === table.length) table = Buffer.concat([table], 2 * length);
      }
    } finally {
      closeSync(fd);
    }
  } catch {
    return Buffer.alloc(0);
  }
}
