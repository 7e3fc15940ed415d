import { closeSync, openSync, readSync } from "node:fs";
import { once } from "node:events";
import { connect, Socket } from "node:net";
import { endianness } from "node:os";
import { RedisError } from "./redis-error.ts";

/**
 * Checks that the other end of a connection belongs to one of `owners`, before a password is sent. Any local user can listen on the port of
 * a stopped node, and may also hold a certificate from a shared CA. Remote peers and systems without /proc cannot be checked.
 *
 * @throws RedisError of the kind `stranger`
 */
export async function assertOurs(
  stream: unknown,
  { host, port, owners }: { host: string; port: number; owners?: readonly number[] },
): Promise<void> {
  if (owners === undefined) return;
  if (!(stream instanceof Socket)) return;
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
const NEWLINE = 0x0a;

/**
 * A table costs the kernel a walk over all places that it has for connections, free or not: a millisecond or two, which was the dearest
 * part of a connection. So it is read as far as that connection, and the second one for those whom the first does not have.
 */
async function userOf({
  localAddress,
  localPort,
  remoteAddress,
  remotePort,
}: Socket): Promise<number | null> {
  // A Unix socket has no addresses.
  if (!localAddress || !localPort || !remoteAddress || !remotePort) return null;
  const here = { address: localAddress, port: localPort };
  const there = { address: remoteAddress, port: remotePort };
  const isThere: IsEnough = (table, page) =>
    page.includes(`:${hex(localPort)} `) && userAt(table, here, there) !== null;
  const v4 = await ipv4(isThere);
  return userAt(v4, here, there) ?? userAt(Buffer.concat([v4, await ipv6(isThere)]), here, there);
}

/** The sockets that listen at a port of this machine, whatever their address. */
export function listenersAt(port: number): Pick<Row, "uid" | "inode">[] {
  const listenersIn = (table: Buffer) =>
    linesOf(table, hex(port), "0000")
      .flatMap((line) => rowOf(line) ?? [])
      .filter(({ listens }) => listens);
  // Linux has all listeners before the first connection.
  const isBeyond: IsEnough = (table, page) => !page.includes(` ${LISTEN} `) && listenersIn(table).length > 0;
  return [IPV4, IPV6].flatMap((file) => listenersIn(readTable(file, isBeyond)));
}

/** Whether what is read of a table so far tells it; `page` is the part that came last. */
type IsEnough = (table: Buffer, page: Buffer) => boolean;

const [IPV4, IPV6] = ["/proc/net/tcp", "/proc/net/tcp6"];
const ipv4 = readTogether(IPV4);
const ipv6 = readTogether(IPV6);

/** Reads once for all who ask in the same moment, and never before they asked: the rows of their connections must be there. */
function readTogether(file: string): (isEnough: IsEnough) => Promise<Buffer> {
  let next: Promise<Buffer> | null = null;
  let waiting: IsEnough[] = [];
  return (isEnough) => {
    waiting.push(isEnough);
    return (next ??= new Promise<void>((resolve) => setImmediate(resolve)).then(() => {
      let open = waiting;
      [next, waiting] = [null, []];
      return readTable(
        file,
        (table, page) => (open = open.filter((each) => !each(table, page))).length === 0,
      );
    }));
  };
}

/**
 * At once and into one buffer, since the kernel gives a page a time. Anybody can open and close tens of thousands of connections: then
 * `readFile`, which waits for each page or has a buffer for each, took longer than a node has to answer.
 */
export function readTable(file: string, isEnough: IsEnough): Buffer {
  let table = Buffer.allocUnsafe(FIRST_BYTES);
  let length = 0;
  try {
    const fd = openSync(file, "r");
    try {
      for (;;) {
        const got = readSync(fd, table, length, table.length - length, null);
        length += got;
        const soFar = table.subarray(0, length);
        if (got === 0) return soFar;
        // At the end of the buffer a row may be cut, and one without its inode is taken for a listener's.
        if (soFar.at(-1) === NEWLINE && isEnough(soFar, soFar.subarray(length - got))) return soFar;
        if (length === table.length) table = Buffer.concat([table], 2 * length);
      }
    } finally {
      closeSync(fd);
    }
  } catch {
    return Buffer.alloc(0);
  }
}

/** One end of a TCP connection, as node:net names it. */
export interface End {
  address: string;
  port: number;
}

/** A row of /proc/net/tcp or tcp6. */
interface Row {
  local: End;
  remote: End;
  listens: boolean;
  uid: number;
  /** 0 for a connection that nobody has accepted yet: it belongs to the listener, and has no user. */
  inode: string;
}

const LISTEN = "0A";
/** Of `:18EB `, and of an address in IPv4 and IPv6. */
const PORT_LENGTH = 6;
const ADDRESS_LENGTHS = [8, 32];
const WILDCARDS = ["0.0.0.0", "::"];

/**
 * The user who has the other end of a connection from `here` to `there`; null when that is not on this machine, or the kernel leads
 * elsewhere who connects there.
 *
 * @param tables /proc/net/tcp and tcp6
 */
export function userAt(tables: Buffer, here: End, there: End): number | null {
  const rows = linesOf(tables, hex(there.port), hex(here.port)).flatMap((line) => rowOf(line) ?? []);
  const [wanted, asker] = [canonical(there.address), canonical(here.address)];
  const end = rows.find(
    ({ local, remote, listens }) =>
      !listens &&
      local.port === there.port &&
      local.address === wanted &&
      remote.port === here.port &&
      remote.address === asker,
  );
  if (end === undefined || end.inode !== "0") return end?.uid ?? null;
  const listeners = rows.filter(({ local, listens }) => listens && local.port === there.port);
  const places = [wanted, ...WILDCARDS];
  const [first] = places.flatMap((place) => listeners.filter(({ local }) => local.address === place));
  return first?.uid ?? null;
}

/**
 * Lines of sockets at a port that listen, or are connected with the other one. As bytes: whoever opens enough connections makes the
 * tables larger than the heap of the steward.
 */
function linesOf(tables: Buffer, local: string, remote: string): string[] {
  const found: string[] = [];
  for (let at = tables.indexOf(`:${local} `); at !== -1; at = tables.indexOf(`:${local} `, at + 1)) {
    // In the column of the other end something else follows.
    const colon = tables.indexOf(":", at + 1);
    if (!ADDRESS_LENGTHS.includes(colon - at - PORT_LENGTH)) continue;
    const other = tables.toString("latin1", colon + 1, colon + 5);
    if (other !== remote && other !== "0000") continue;
    const end = tables.indexOf("\n", at);
    found.push(tables.toString("latin1", tables.lastIndexOf("\n", at) + 1, end === -1 ? tables.length : end));
  }
  return found;
}

function rowOf(line: string): Row | null {
  const [, local = "", remote = "", state, , , , uid, , inode = "0"] = line.trim().split(/\s+/);
  if (!/^[\dA-F]+:[\dA-F]{4}$/.test(local)) return null;
  return { local: endOf(local), remote: endOf(remote), listens: state === LISTEN, uid: Number(uid), inode };
}

function endOf(text: string): End {
  const [address = "", port = ""] = text.split(":");
  return { address: addressOf(address), port: parseInt(port, 16) };
}

/** Words of four bytes, each as this machine keeps numbers. */
function addressOf(text: string): string {
  const words = text.match(/.{8}/g) ?? [];
  const bytes = words.flatMap((word) => {
    const four = [...Buffer.from(word, "hex")];
    return endianness() === "LE" ? four.toReversed() : four;
  });
  if (bytes.length === 4) return bytes.join(".");
  const groups = bytes.flatMap((byte, at) =>
    at % 2 === 0 ? ((byte << 8) | (bytes[at + 1] ?? 0)).toString(16) : [],
  );
  return canonical(groups.join(":"));
}

/** One spelling for each: without a zone, and IPv4 as such. */
function canonical(address: string): string {
  if (!address.includes(":")) return address;
  const [bare = ""] = address.split("%");
  const short = new URL(`http://[${bare}]`).hostname.slice(1, -1);
  const mapped = /^::ffff:([\da-f]+):([\da-f]+)$/.exec(short);
  if (mapped === null) return short;
  const bytes = mapped.slice(1).flatMap((group) => [parseInt(group, 16) >> 8, parseInt(group, 16) & 0xff]);
  return bytes.join(".");
}

function hex(port: number): string {
  return port.toString(16).toUpperCase().padStart(4, "0");
}
