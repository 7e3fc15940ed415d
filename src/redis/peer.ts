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
export async function assertTrustedListener(
  stream: unknown,
  { host, port, owners }: { host: string; port: number; owners?: readonly number[] },
): Promise<void> {
  if (owners === undefined) return;
  if (!(stream instanceof Socket)) return;
  const uid = await findPeerUid(stream);
  if (uid === null || owners.includes(uid)) return;
  const reason = `a server of another user (uid ${uid}) listens there, and was told no password`;
  throw new RedisError("stranger", `logging in to ${host}:${port}`, reason);
}

/** The user of this machine whose server listens there; null for one of another machine, and where nobody can tell. */
export async function findServerUid(server: { host: string; port: number }): Promise<number | null> {
  const socket = connect(server);
  try {
    await once(socket, "connect");
    return await findPeerUid(socket);
  } finally {
    socket.destroy();
  }
}

/** Of a table that is read: enough for some hundred connections. */
const INITIAL_BUFFER_BYTES = 128 * 1024;
const NEWLINE = 0x0a;

/**
 * A table costs the kernel a walk over all places that it has for connections, free or not: a millisecond or two, which was the dearest
 * part of a connection. So it is read as far as that connection, and the second one for those whom the first does not have.
 */
async function findPeerUid({
  localAddress,
  localPort,
  remoteAddress,
  remotePort,
}: Socket): Promise<number | null> {
  // A Unix socket has no addresses.
  if (!localAddress || !localPort || !remoteAddress || !remotePort) return null;
  const client = { address: localAddress, port: localPort };
  const server = { address: remoteAddress, port: remotePort };
  const hasPeerRow: StopCondition = (table, page) =>
    page.includes(`:${formatHexPort(localPort)} `) && findUidInTables(table, client, server) !== null;
  const v4 = await readIpv4Table(hasPeerRow);
  return (
    findUidInTables(v4, client, server) ??
    findUidInTables(Buffer.concat([v4, await readIpv6Table(hasPeerRow)]), client, server)
  );
}

/** The sockets that listen at a port of this machine, whatever their address. */
export function listPortListeners(port: number): Pick<SocketRow, "uid" | "inode">[] {
  const findListeners = (table: Buffer) =>
    findSocketLines(table, formatHexPort(port), "0000")
      .flatMap((line) => parseSocketRow(line) ?? [])
      .filter(({ isListening }) => isListening);
  // Linux has all listeners before the first connection.
  const isPastListeners: StopCondition = (table, page) =>
    !page.includes(` ${LISTEN_STATE} `) && findListeners(table).length > 0;
  return [IPV4_TABLE_PATH, IPV6_TABLE_PATH].flatMap((file) =>
    findListeners(readSocketTable(file, isPastListeners)),
  );
}

/** Whether what is read of a table so far tells it; `page` is the part that came last. */
type StopCondition = (table: Buffer, page: Buffer) => boolean;

const [IPV4_TABLE_PATH, IPV6_TABLE_PATH] = ["/proc/net/tcp", "/proc/net/tcp6"];
const readIpv4Table = createBatchedTableReader(IPV4_TABLE_PATH);
const readIpv6Table = createBatchedTableReader(IPV6_TABLE_PATH);

/** Reads once for all who ask in the same moment, and never before they asked: the rows of their connections must be there. */
function createBatchedTableReader(file: string): (shouldStop: StopCondition) => Promise<Buffer> {
  let nextRead: Promise<Buffer> | null = null;
  let waiting: StopCondition[] = [];
  return (shouldStop) => {
    waiting.push(shouldStop);
    return (nextRead ??= new Promise<void>((resolve) => setImmediate(resolve)).then(() => {
      let unsatisfied = waiting;
      [nextRead, waiting] = [null, []];
      return readSocketTable(
        file,
        (table, page) => (unsatisfied = unsatisfied.filter((each) => !each(table, page))).length === 0,
      );
    }));
  };
}

/**
 * At once and into one buffer, since the kernel gives a page a time. Anybody can open and close tens of thousands of connections: then
 * `readFile`, which waits for each page or has a buffer for each, took longer than a node has to answer.
 */
export function readSocketTable(file: string, shouldStop: StopCondition): Buffer {
  let table = Buffer.allocUnsafe(INITIAL_BUFFER_BYTES);
  let length = 0;
  try {
    const fd = openSync(file, "r");
    try {
      for (;;) {
        const bytesRead = readSync(fd, table, length, table.length - length, null);
        length += bytesRead;
        const content = table.subarray(0, length);
        if (bytesRead === 0) return content;
        // At the end of the buffer a row may be cut, and one without its inode is taken for a listener's.
        if (content.at(-1) === NEWLINE && shouldStop(content, content.subarray(length - bytesRead)))
          return content;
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
export interface TcpEndpoint {
  address: string;
  port: number;
}

/** A row of /proc/net/tcp or tcp6. */
interface SocketRow {
  local: TcpEndpoint;
  remote: TcpEndpoint;
  isListening: boolean;
  uid: number;
  /** 0 for a connection that nobody has accepted yet: it belongs to the listener, and has no user. */
  inode: string;
}

const LISTEN_STATE = "0A";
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
export function findUidInTables(tables: Buffer, client: TcpEndpoint, server: TcpEndpoint): number | null {
  const rows = findSocketLines(tables, formatHexPort(server.port), formatHexPort(client.port)).flatMap(
    (line) => parseSocketRow(line) ?? [],
  );
  const [serverAddress, clientAddress] = [
    normalizeIpAddress(server.address),
    normalizeIpAddress(client.address),
  ];
  const serverRow = rows.find(
    ({ local, remote, isListening }) =>
      !isListening &&
      local.port === server.port &&
      local.address === serverAddress &&
      remote.port === client.port &&
      remote.address === clientAddress,
  );
  if (serverRow === undefined || serverRow.inode !== "0") return serverRow?.uid ?? null;
  const listeners = rows.filter(({ local, isListening }) => isListening && local.port === server.port);
  const bindAddresses = [serverAddress, ...WILDCARDS];
  const [first] = bindAddresses.flatMap((bindAddress) =>
    listeners.filter(({ local }) => local.address === bindAddress),
  );
  return first?.uid ?? null;
}

/**
 * Lines of sockets at a port that listen, or are connected with the other one. As bytes: whoever opens enough connections makes the
 * tables larger than the heap of the steward.
 */
function findSocketLines(tables: Buffer, local: string, remote: string): string[] {
  const lines: string[] = [];
  for (
    let offset = tables.indexOf(`:${local} `);
    offset !== -1;
    offset = tables.indexOf(`:${local} `, offset + 1)
  ) {
    // In the column of the other end something else follows.
    const colon = tables.indexOf(":", offset + 1);
    if (!ADDRESS_LENGTHS.includes(colon - offset - PORT_LENGTH)) continue;
    const remotePort = tables.toString("latin1", colon + 1, colon + 5);
    if (remotePort !== remote && remotePort !== "0000") continue;
    const end = tables.indexOf("\n", offset);
    lines.push(
      tables.toString("latin1", tables.lastIndexOf("\n", offset) + 1, end === -1 ? tables.length : end),
    );
  }
  return lines;
}

function parseSocketRow(line: string): SocketRow | null {
  const [, local = "", remote = "", state, , , , uid, , inode = "0"] = line.trim().split(/\s+/);
  if (!/^[\dA-F]+:[\dA-F]{4}$/.test(local)) return null;
  return {
    local: parseEndpoint(local),
    remote: parseEndpoint(remote),
    isListening: state === LISTEN_STATE,
    uid: Number(uid),
    inode,
  };
}

function parseEndpoint(text: string): TcpEndpoint {
  const [address = "", port = ""] = text.split(":");
  return { address: parseHexAddress(address), port: parseInt(port, 16) };
}

/** Words of four bytes, each as this machine keeps numbers. */
function parseHexAddress(text: string): string {
  const hexGroups = text.match(/.{8}/g) ?? [];
  const bytes = hexGroups.flatMap((hexGroup) => {
    const groupBytes = [...Buffer.from(hexGroup, "hex")];
    return endianness() === "LE" ? groupBytes.toReversed() : groupBytes;
  });
  if (bytes.length === 4) return bytes.join(".");
  const groups = bytes.flatMap((byte, index) =>
    index % 2 === 0 ? ((byte << 8) | (bytes[index + 1] ?? 0)).toString(16) : [],
  );
  return normalizeIpAddress(groups.join(":"));
}

/** One spelling for each: without a zone, and IPv4 as such. */
function normalizeIpAddress(address: string): string {
  if (!address.includes(":")) return address;
  const [bare = ""] = address.split("%");
  const short = new URL(`http://[${bare}]`).hostname.slice(1, -1);
  const mapped = /^::ffff:([\da-f]+):([\da-f]+)$/.exec(short);
  if (mapped === null) return short;
  const bytes = mapped.slice(1).flatMap((group) => [parseInt(group, 16) >> 8, parseInt(group, 16) & 0xff]);
  return bytes.join(".");
}

function formatHexPort(port: number): string {
  return port.toString(16).toUpperCase().padStart(4, "0");
}
