import { closeSync, openSync, readSync } from "node:fs";
import { once } from "node:events";
import { connect, isIPv4, Socket } from "node:net";
import { endianness, networkInterfaces } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { tryOrNull } from "../base/errors.ts";
import { RedisError } from "./redis-error.ts";

/**
 * Checks that the other end of a connection belongs to one of the trusted UIDs, before a password is sent.
 * Any local user can listen on the port of a stopped node, and may also hold a certificate from a shared CA.
 * Remote peers, and systems other than Linux, are not checked.
 *
 * @throws `RedisError` of the kind `foreign-listener` for another user's listener, or of the kind `other` for a
 *   local listener whose owner is unknown
 */
export async function assertTrustedSocketOwner(
  stream: unknown,
  { host, port, trustedUids }: { host: string; port: number; trustedUids?: readonly number[] },
): Promise<void> {
  if (trustedUids === undefined) return;
  if (!(stream instanceof Socket)) return;
  const uid = await requireLocalPeerUid(stream, { host, port });
  if (uid === null || trustedUids.includes(uid)) return;
  const reason = `the port belongs to a process of another user (uid ${uid}), so no password was sent`;
  throw new RedisError("foreign-listener", `authenticating to ${host}:${port}`, reason);
}

/**
 * Connects to a server and returns the UID of the local user who runs it. Returns null if the server is
 * remote, or if this system is not Linux.
 *
 * @throws if the connection fails, or if the server is local and its owner is unknown
 */
export async function findServerUid(server: { host: string; port: number }): Promise<number | null> {
  const socket = connect(server);
  try {
    await once(socket, "connect");
    return await requireLocalPeerUid(socket, server);
  } finally {
    socket.destroy();
  }
}

/** The delay before the second lookup of an owner, in ms. */
const LOOKUP_RETRY_MS = 10;

/**
 * Returns the UID that owns the other end of a socket. Returns null if there is nothing to check: the peer is
 * remote, the socket is closed or a Unix socket, or this system is not Linux.
 *
 * @throws `RedisError` if the peer is local and its owner is unknown
 */
async function requireLocalPeerUid(
  socket: Socket,
  { host, port }: { host: string; port: number },
): Promise<number | null> {
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  if (process.platform !== "linux" || !localAddress || !localPort || !remoteAddress || !remotePort)
    return null;
  const place = locatePeer(localAddress, remoteAddress, listOwnAddresses());
  // A remote peer has no row, so the search would read both tables to their end while a failover waits.
  if (place === "other-host") return null;
  const client = { address: localAddress, port: localPort };
  const server = { address: remoteAddress, port: remotePort };
  const isLocal = place === "this-host";
  const uid = await findPeerUid(client, server, isLocal);
  if (uid !== null || !socket.writable || !isLocal) return uid;
  // A table that changes during a read can omit rows, and a server that has just exited has none.
  await sleep(LOOKUP_RETRY_MS);
  const secondUid = await findPeerUid(client, server, isLocal);
  if (secondUid !== null || !socket.writable) return secondUid;
  const reason = `the owner of this local port is unknown, so no password was sent; check that ${IPV4_TABLE_PATH} is readable, and if a firewall rule redirects the port, use the server's own address`;
  throw new RedisError("other", `authenticating to ${host}:${port}`, reason);
}

/**
 * Tells from its addresses whether a connection ends on this host.
 *
 * To reach an IPv4 address of this host, Linux uses that address as the source, or the primary address of its interface
 * (`ip_route_output_key_hash_rcu`). IPv6 has no such rule for the addresses of a `local` route.
 *
 * @param ownAddresses the normalized addresses of this host's interfaces; may omit whole interfaces
 */
export function locatePeer(
  localAddress: string,
  remoteAddress: string,
  ownAddresses: readonly string[],
): "this-host" | "other-host" | "unknown" {
  const [source, peer] = [normalizeIpAddress(localAddress), normalizeIpAddress(remoteAddress)];
  if (peer.startsWith("127.") || ["::1", source, ...ownAddresses].includes(peer)) return "this-host";
  return isIPv4(peer) && ownAddresses.includes(source) ? "other-host" : "unknown";
}

/** Node.js omits the interfaces without a carrier, and a sandbox may forbid the listing. */
function listOwnAddresses(): string[] {
  return Object.values(tryOrNull(networkInterfaces) ?? {})
    .flatMap((addresses) => addresses ?? [])
    .map(({ address }) => normalizeIpAddress(address));
}

/** The initial buffer size for reading a socket table. Enough for several hundred connections. */
const INITIAL_BUFFER_BYTES = 128 * 1024;
const NEWLINE = 0x0a;

/**
 * Returns the UID that owns the other end of a socket, or null if it is unknown.
 *
 * To produce a socket table, the kernel scans all of its hash buckets, including empty ones. That takes 1 to
 * 2 ms and would dominate the cost of connecting. Reading therefore stops at the connection's row, and the
 * IPv6 table is read only if the IPv4 table has no match.
 */
async function findPeerUid(
  client: TcpEndpoint,
  server: TcpEndpoint,
  isLocal: boolean,
): Promise<number | null> {
  const hasPeerRow: StopCondition = (table, page) =>
    page.includes(`:${formatHexPort(client.port)} `) && findUidInSocketTables(table, client, server) !== null;
  const v4 = await readIpv4Table(hasPeerRow);
  const v4Uid = findUidInSocketTables(v4, client, server);
  if (v4Uid !== null) return v4Uid;
  const tables = Buffer.concat([v4, await readIpv6Table(hasPeerRow)]);
  const uid = findUidInSocketTables(tables, client, server);
  if (uid !== null || !isLocal) return uid;
  // The server's end of a local connection has no row while the listener defers it (TCP_DEFER_ACCEPT with SYN
  // cookies), or if the kernel redirects it. Docker redirects a published port, and also listens on it as root.
  return findListenerUid(tables, server, [server.address.includes(":") ? "::" : "0.0.0.0"]);
}

/** Returns the UID and inode of each socket that listens on a local port, on any address. */
export function listPortListeners(port: number): Pick<SocketRow, "uid" | "inode">[] {
  // Linux lists all listening sockets before the first connection.
  const isPastListeners: StopCondition = (table, page) =>
    !page.includes(` ${LISTEN_STATE} `) && findListeners(table, port).length > 0;
  return [IPV4_TABLE_PATH, IPV6_TABLE_PATH].flatMap((file) =>
    findListeners(readSocketTable(file, isPastListeners), port),
  );
}

/**
 * Returns true if the part of a socket table read so far is sufficient. `page` is the most recently read
 * chunk.
 */
type StopCondition = (table: Buffer, page: Buffer) => boolean;

const [IPV4_TABLE_PATH, IPV6_TABLE_PATH] = ["/proc/net/tcp", "/proc/net/tcp6"];
const readIpv4Table = createBatchedTableReader(IPV4_TABLE_PATH);
const readIpv6Table = createBatchedTableReader(IPV6_TABLE_PATH);

/**
 * Returns a socket table reader that serves all calls in one event loop iteration with a single read. The
 * read starts after those calls, so it includes the rows of their connections.
 */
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
 * Reads a /proc socket table until the stop condition holds. Returns an empty buffer if the file cannot be
 * read.
 *
 * Reads synchronously into one buffer, because the kernel returns one page per read. An attacker can open and
 * close tens of thousands of connections; `readFile`, which waits or allocates for each page, then took
 * longer than a node's reply timeout.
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
        // Stop only after a complete row. A row that is truncated before its inode would be mistaken for a
        // connection that was not yet accepted.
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

/** One endpoint of a TCP connection, in the format of `node:net`. */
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
  /**
   * `"0"` for a connection that has not been accepted yet. It has no owner of its own and belongs to the
   * listener.
   */
  inode: string;
}

const LISTEN_STATE = "0A";
/** Lengths in a socket table row: a port with its delimiters (`:18EB `), and an IPv4 or IPv6 address. */
const PORT_LENGTH = 6;
const ADDRESS_LENGTHS = [8, 32];

/**
 * Returns the UID that owns the server end of a connection from `client` to `server`. Returns null if the
 * server is on another host, or if the kernel redirects the connection elsewhere.
 *
 * @param tables the contents of /proc/net/tcp and tcp6
 */
export function findUidInSocketTables(
  tables: Buffer,
  client: TcpEndpoint,
  server: TcpEndpoint,
): number | null {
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
  // A listener on :: may also accept IPv4 connections, but one on 0.0.0.0 never accepts IPv6.
  return findListenerUid(tables, server, serverAddress.includes(":") ? ["::"] : ["0.0.0.0", "::"]);
}

/** Returns the UID that listens on the server's address, or else on the first of `wildcards` that has a listener. */
function findListenerUid(tables: Buffer, server: TcpEndpoint, wildcards: readonly string[]): number | null {
  const listeners = findListeners(tables, server.port);
  const [first] = [normalizeIpAddress(server.address), ...wildcards].flatMap((bindAddress) =>
    listeners.filter(({ local }) => local.address === bindAddress),
  );
  return first?.uid ?? null;
}

function findListeners(tables: Buffer, port: number): SocketRow[] {
  return findSocketLines(tables, formatHexPort(port), "0000")
    .flatMap((line) => parseSocketRow(line) ?? [])
    .filter(({ isListening }) => isListening);
}

/**
 * Returns the table lines of the sockets on port `local` that are listening or connected to port `remote`.
 * Searches the raw bytes, because an attacker who opens enough connections can grow the tables beyond the
 * supervisor's heap.
 */
function findSocketLines(tables: Buffer, local: string, remote: string): string[] {
  const lines: string[] = [];
  for (
    let offset = tables.indexOf(`:${local} `);
    offset !== -1;
    offset = tables.indexOf(`:${local} `, offset + 1)
  ) {
    // Skip matches in the remote address column, which is not followed by another address.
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

/** Parses a hexadecimal address from a socket table. It consists of 32-bit groups in host byte order. */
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

/**
 * Returns the canonical form of an IP address: without a zone ID, and with an IPv4-mapped address converted
 * to IPv4.
 */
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
