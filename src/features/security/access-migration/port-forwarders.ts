import { readFileSync } from "node:fs";
import { connect as connectPlain, createServer, type Server, type Socket } from "node:net";
import { Transform, type TransformCallback } from "node:stream";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import type { ForwardedOldNodeAddress } from "../../../cluster/maintenance-status.ts";
import { describeError } from "../../../base/errors.ts";
import { withCachedSecureContext } from "../../../redis/socket-connector.ts";
import { needsTlsTranslation } from "../../../state/legacy-access-record.ts";
import { findNode, type Topology } from "../../../config/topology.ts";
import { getTlsFiles } from "../../../config/settings/security-settings.ts";
import type { Context } from "../../../engine/context.ts";
import { readOpenFileLimit } from "../../../base/file-limit.ts";

/** The interval between attempts to listen on a legacy address after a failure. */
const LISTEN_RETRY_INTERVAL_MS = 10_000;
/**
 * The maximum number of forwarded clients. Each takes 6 KB of the supervisor's 48 MB heap, or 10 KB with TLS.
 */
const MAX_FORWARDED_CLIENTS = 2_000;
/** The number of recent client addresses that are kept for the status report. */
const MAX_RECENT_CLIENTS = 100;
/** Longer strings cannot be addresses or Sentinel events, so they are forwarded without buffering. */
const MAX_TRANSLATED_BYTES = 4_096;
/** The open file limit to assume if the actual limit cannot be read. */
const FALLBACK_FILE_LIMIT = 256;
/** The TLS handshake timeout. A client that stalls for longer only occupies a connection slot. */
const HANDSHAKE_TIMEOUT_MS = 5_000;

interface PortForwarder {
  server: Server;
  /** The connected clients, each with its description for the status report. */
  clients: Map<Socket, string>;
}

/**
 * Forwards clients from the nodes' previous addresses to their current ones, for as long as this process
 * runs.
 */
export class PortForwarders {
  private readonly forwarders = new Map<string, PortForwarder>();
  private readonly lastFailureAt = new Map<string, number>();
  /** The clients that have connected since the last report, including those that have disconnected again. */
  private readonly recentClients = new Set<string>();
  private isFull = false;

  /** @param maxClients the maximum number of concurrent clients; further connections are rejected */
  constructor(
    private readonly ctx: Context,
    private maxClients: number | null = null,
  ) {}

  /** Opens a forwarder for each of these legacy addresses and closes all others. */
  async reconcile(routes: readonly ForwardedOldNodeAddress[]): Promise<void> {
    const desired = new Map(routes.map((route) => [`${route.host}:${route.port}`, route]));
    for (const [address, forwarder] of this.forwarders)
      if (!desired.has(address)) this.closeForwarder(address, forwarder);
    if (desired.size === 0) return;
    this.maxClients ??= await getMaxClients();
    if (this.countClients() < this.maxClients / 2) this.isFull = false;
    for (const [address, route] of desired)
      if (!this.forwarders.has(address)) this.open(address, route, routes);
  }

  close(): void {
    for (const [address, forwarder] of this.forwarders) this.closeForwarder(address, forwarder);
  }

  /** Returns the currently forwarded clients and those that have connected since the previous call. */
  collectClients(): string[] {
    const connected = [...this.forwarders.values()].flatMap((forwarder) => [...forwarder.clients.values()]);
    const all = [...connected, ...this.recentClients];
    this.recentClients.clear();
    return all;
  }

  private open(
    address: string,
    route: ForwardedOldNodeAddress,
    routes: readonly ForwardedOldNodeAddress[],
  ): void {
    const { node, host, port } = route;
    const { clock, report } = this.ctx;
    if (clock.monotonic() - (this.lastFailureAt.get(address) ?? -Infinity) < LISTEN_RETRY_INTERVAL_MS) return;
    const clients = new Map<Socket, string>();
    let accept: (client: Socket) => void;
    const server = createServer((client) => {
      const name = `${client.remoteAddress ?? "an unknown client"} on ${node}`;
      if (this.recentClients.size < MAX_RECENT_CLIENTS) this.recentClients.add(name);
      if (this.isAtCapacity()) return void client.destroy();
      clients.set(client, name);
      client.once("close", () => clients.delete(client));
      accept(client);
    });
    const forwarder = { server, clients };
    this.forwarders.set(address, forwarder);
    const fail = (error: unknown) => {
      if (!this.lastFailureAt.has(address))
        report(`cannot forward connections from the previous address ${address}: ${describeError(error)}`, {
          level: "error",
          err: error,
        });
      this.lastFailureAt.set(address, clock.monotonic());
      this.closeForwarder(address, forwarder);
    };
    try {
      accept = createConnectionHandler(route, (client) => this.forward(client, route, routes));
      server.on("error", fail).listen({ host, port }, () => this.lastFailureAt.delete(address));
    } catch (error) {
      fail(error);
    }
  }

  private countClients(): number {
    return [...this.forwarders.values()].reduce((sum, { clients }) => sum + clients.size, 0);
  }

  private isAtCapacity(): boolean {
    const { maxClients } = this;
    if (maxClients === null || this.countClients() < maxClients) return false;
    if (!this.isFull)
      this.ctx.report(
        `reached the limit of ${maxClients} connections forwarded from previous addresses; rejecting new ones`,
        { level: "warn" },
      );
    this.isFull = true;
    return true;
  }

  /**
   * Connects a client to its node and pipes data both ways. If either side closes or fails, the other is
   * closed too.
   */
  private forward(
    client: Socket,
    route: ForwardedOldNodeAddress,
    routes: readonly ForwardedOldNodeAddress[],
  ): void {
    const { topology, access } = this.ctx;
    const node = findNode(topology, route.node);
    if (node === null) return void client.destroy();
    const { host, port } = node.connectAddress;
    const upstream = route.isPlaintext
      ? connectTls({ host, port, ...withCachedSecureContext(access.tls ?? {}) })
      : connectPlain({ host, port });
    for (const [one, other] of [
      [client, upstream],
      [upstream, client],
    ] as const)
      one.on("error", () => other.destroy()).once("close", () => other.destroy());
    client.setNoDelay(true).pipe(upstream.setNoDelay(true));
    // A Sentinel reports the new addresses, whose TLS mode these clients cannot use, so rewrite its replies.
    if (needsTlsTranslation(route) && node.kind === "sentinel")
      upstream.pipe(new LegacyAddressRewriter(topology, routes)).pipe(client);
    else upstream.pipe(client);
  }

  private closeForwarder(address: string, { server, clients }: PortForwarder): void {
    this.forwarders.delete(address);
    server.close();
    for (const client of clients.keys()) client.destroy();
  }
}

/**
 * Returns the handler for new connections to a legacy address. If that address used TLS and the node no
 * longer does, the handler performs the node's former TLS handshake before forwarding.
 */
function createConnectionHandler(
  { node, tls }: ForwardedOldNodeAddress,
  forward: (client: Socket) => void,
): (client: Socket) => void {
  if (tls === undefined) return forward;
  const { ca, cert, key } = getTlsFiles(tls, node);
  const files = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
  const handshakeOptions = {
    requestCert: tls.clients === "required",
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
  };
  const server = createTlsServer({ ...files, ...handshakeOptions }, forward).on(
    "tlsClientError",
    (_, client) => client.destroy(),
  );
  return (client) => void server.emit("connection", client);
}

/**
 * Returns the maximum number of forwarded clients. Each needs two sockets, and half of the file descriptors
 * are reserved for the supervisor's main work.
 */
async function getMaxClients(): Promise<number> {
  const files = (await readOpenFileLimit(process.pid, "/")) ?? FALLBACK_FILE_LIMIT;
  return Math.min(MAX_FORWARDED_CLIENTS, Math.floor(files / 4));
}

const CRLF = Buffer.from("\r\n");

/**
 * Rewrites a stream of Sentinel replies, replacing the nodes' current ports with their forwarded legacy
 * ports.
 */
export class LegacyAddressRewriter extends Transform {
  private buffered = Buffer.alloc(0);
  /** The bytes of a long string that have not been forwarded yet. */
  private passThroughBytes = 0;
  private previousText = "";
  private readonly legacyPorts = new Map<string, string>();

  constructor(topology: Topology, routes: readonly ForwardedOldNodeAddress[]) {
    super();
    for (const { node, port } of routes.filter(needsTlsTranslation)) {
      const current = findNode(topology, node);
      if (current === null) continue;
      this.legacyPorts.set(`${current.host} ${current.port}`, String(port));
    }
  }

  /**
   * In RESP, everything except a bulk string is a single line, so the stream can be split without parsing
   * whole replies.
   */
  override _transform(chunk: Buffer, _: BufferEncoding, done: TransformCallback): void {
    this.buffered = Buffer.concat([this.buffered, chunk]);
    for (;;) {
      const passed = Math.min(this.passThroughBytes, this.buffered.length);
      if (passed > 0) this.push(this.buffered.subarray(0, passed));
      this.passThroughBytes -= passed;
      this.buffered = this.buffered.subarray(passed);
      const end = this.buffered.indexOf(CRLF);
      if (end === -1) break;
      const line = this.buffered.toString("latin1", 0, end);
      const length = /^\$\d+$/.test(line) ? Number(line.slice(1)) : null;
      const next = end + CRLF.length + (length === null ? 0 : length + CRLF.length);
      if (length !== null && length > MAX_TRANSLATED_BYTES) {
        this.passThroughBytes = next;
        continue;
      }
      if (this.buffered.length < next) break;
      if (length === null) this.push(this.buffered.subarray(0, next));
      else this.pushText(this.buffered.toString("latin1", end + CRLF.length, next - CRLF.length));
      this.buffered = this.buffered.subarray(next);
    }
    done();
  }

  private pushText(text: string): void {
    // A port is either a separate string after its host, or part of a message such as
    // `+switch-master NAME HOST PORT HOST PORT`.
    const rewritten =
      this.legacyPorts.get(`${this.previousText} ${text}`) ??
      // Without the lookbehind, matching takes quadratic time on a long word, which a client can send with PING.
      text.replaceAll(
        /(?<!\S)(\S+)([ :])(\d+)(?!\S)/g,
        (match, host: string, separator: string, port: string) => {
          const legacyPort = this.legacyPorts.get(`${host} ${port}`);
          return legacyPort === undefined ? match : `${host}${separator}${legacyPort}`;
        },
      );
    // In an instance's field list, the field name `port` comes between the host and the port number.
    if (text !== "port") this.previousText = text;
    this.push(Buffer.from(`$${rewritten.length}\r\n${rewritten}\r\n`, "latin1"));
  }
}
