import { readFileSync } from "node:fs";
import { connect as connectPlain, createServer, type Server, type Socket } from "node:net";
import { Transform, type TransformCallback } from "node:stream";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import type { OldDoor } from "../cluster/upkeep-seen.ts";
import { explain } from "../errors.ts";
import { withContext } from "../redis/socket-connector.ts";
import { translates } from "../runtimes/old-way.ts";
import { findNode, type Topology } from "../topology/model.ts";
import { tlsFilesOf } from "../topology/security.ts";
import type { Context } from "./context.ts";
import { fileLimit } from "./examine/host.ts";

/** An old address that cannot be had is tried again so often: ms. */
const AGAIN_MS = 10_000;
/** A forwarded client takes 6 KB of the supervisor's 48 MB heap, or 10 KB with TLS. */
const MOST_LED = 2_000;
/** The number of recent client addresses that are kept for the status report. */
const MAX_RECENT_CLIENTS = 100;
/** Longer strings are not addresses or Sentinel events, and are forwarded without buffering: bytes. */
const MAX_TRANSLATED_BYTES = 4_096;
/** The number of files that a process may open at least, where the kernel does not tell. */
const FEWEST_FILES = 256;
/** A client that is silent for so long only takes the place of another: ms. */
const HANDSHAKE_MS = 5_000;

interface Door {
  server: Server;
  /** With what is told of each. */
  clients: Map<Socket, string>;
}

/** Leads clients on from addresses at which nodes listened before, as long as this process lives. */
export class Doors {
  private readonly doors = new Map<string, Door>();
  private readonly failed = new Map<string, number>();
  /** The clients that have come since somebody asked, and may have gone again. */
  private readonly came = new Set<string>();
  private isFull = false;

  /** @param most clients at once; more are turned away */
  constructor(
    private readonly ctx: Context,
    private most: number | null = null,
  ) {}

  /** Opens these, and shuts all others. */
  async keep(ways: readonly OldDoor[]): Promise<void> {
    const wanted = new Map(ways.map((way) => [`${way.host}:${way.port}`, way]));
    for (const [address, door] of this.doors) if (!wanted.has(address)) this.shut(address, door);
    if (wanted.size === 0) return;
    this.most ??= await mostClients();
    if (this.count() < this.most / 2) this.isFull = false;
    for (const [address, way] of wanted) if (!this.doors.has(address)) this.open(address, way, ways);
  }

  close(): void {
    for (const [address, door] of this.doors) this.shut(address, door);
  }

  /** The clients that are led on, and those that were since this was last asked. */
  clients(): string[] {
    const led = [...this.doors.values()].flatMap((door) => [...door.clients.values()]);
    const all = [...led, ...this.came];
    this.came.clear();
    return all;
  }

  private open(address: string, way: OldDoor, all: readonly OldDoor[]): void {
    const { node, host, port } = way;
    const { clock, report } = this.ctx;
    if (clock.monotonic() - (this.failed.get(address) ?? -Infinity) < AGAIN_MS) return;
    const clients = new Map<Socket, string>();
    let greet: (client: Socket) => void;
    const server = createServer((client) => {
      const name = `${client.remoteAddress ?? "somebody"} at ${node}`;
      if (this.came.size < MAX_RECENT_CLIENTS) this.came.add(name);
      if (this.isTooMuch()) return void client.destroy();
      clients.set(client, name);
      client.once("close", () => clients.delete(client));
      greet(client);
    });
    const door = { server, clients };
    this.doors.set(address, door);
    const fail = (error: unknown) => {
      if (!this.failed.has(address)) report(`cannot lead clients on from ${address}: ${explain(error)}`);
      this.failed.set(address, clock.monotonic());
      this.shut(address, door);
    };
    try {
      greet = greeting(way, (client) => this.lead(client, way, all));
      server.on("error", fail).listen({ host, port }, () => this.failed.delete(address));
    } catch (error) {
      fail(error);
    }
  }

  private count(): number {
    return [...this.doors.values()].reduce((sum, { clients }) => sum + clients.size, 0);
  }

  private isTooMuch(): boolean {
    const { most } = this;
    if (most === null || this.count() < most) return false;
    if (!this.isFull) this.ctx.report(`leads ${most} clients on from old addresses, and turns others away`);
    this.isFull = true;
    return true;
  }

  /** As the client's own connection: what one end does the other one sees. */
  private lead(client: Socket, way: OldDoor, all: readonly OldDoor[]): void {
    const { topology, access } = this.ctx;
    const node = findNode(topology, way.node);
    if (node === null) return void client.destroy();
    const { host, port } = node.reach;
    const there = way.plain
      ? connectTls({ host, port, ...withContext(access.tls ?? {}) })
      : connectPlain({ host, port });
    for (const [one, other] of [
      [client, there],
      [there, client],
    ] as const)
      one.on("error", () => other.destroy()).once("close", () => other.destroy());
    client.setNoDelay(true).pipe(there.setNoDelay(true));
    // A Sentinel tells of addresses at which these clients are not understood.
    if (translates(way) && node.kind === "sentinel") there.pipe(new OldAddresses(topology, all)).pipe(client);
    else there.pipe(client);
  }

  private shut(address: string, { server, clients }: Door): void {
    this.doors.delete(address);
    server.close();
    for (const client of clients.keys()) client.destroy();
  }
}

/** Hands a client on, where it speaks TLS that the node does not any more after the handshake that the node would have had with it. */
function greeting({ node, tls }: OldDoor, lead: (client: Socket) => void): (client: Socket) => void {
  if (tls === undefined) return lead;
  const { ca, cert, key } = tlsFilesOf(tls, node);
  const files = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
  const asks = { requestCert: tls.clients === "required", handshakeTimeout: HANDSHAKE_MS };
  const server = createTlsServer({ ...files, ...asks }, lead).on("tlsClientError", (_, client) =>
    client.destroy(),
  );
  return (client) => void server.emit("connection", client);
}

/** Two sockets each: half of the files stay for what the steward is there for. */
async function mostClients(): Promise<number> {
  const files = (await fileLimit(process.pid, "/")) ?? FEWEST_FILES;
  return Math.min(MOST_LED, Math.floor(files / 4));
}

const END = Buffer.from("\r\n");

/** A Sentinel's replies, with the addresses of doors in place of those of nodes. */
export class OldAddresses extends Transform {
  private rest = Buffer.alloc(0);
  /** The bytes of a long string that have not been forwarded yet. */
  private passThroughBytes = 0;
  private before = "";
  private readonly ports = new Map<string, string>();

  constructor(topology: Topology, doors: readonly OldDoor[]) {
    super();
    for (const { node, port } of doors.filter(translates)) {
      const now = findNode(topology, node);
      if (now === null) continue;
      this.ports.set(`${now.host} ${now.port}`, String(port));
    }
  }

  /** In RESP all but strings with a length are lines, so that no reply has to be understood. */
  override _transform(chunk: Buffer, _: BufferEncoding, done: TransformCallback): void {
    this.rest = Buffer.concat([this.rest, chunk]);
    for (;;) {
      const passed = Math.min(this.passThroughBytes, this.rest.length);
      if (passed > 0) this.push(this.rest.subarray(0, passed));
      this.passThroughBytes -= passed;
      this.rest = this.rest.subarray(passed);
      const end = this.rest.indexOf(END);
      if (end === -1) break;
      const line = this.rest.toString("latin1", 0, end);
      const length = /^\$\d+$/.test(line) ? Number(line.slice(1)) : null;
      const next = end + END.length + (length === null ? 0 : length + END.length);
      if (length !== null && length > MAX_TRANSLATED_BYTES) {
        this.passThroughBytes = next;
        continue;
      }
      if (this.rest.length < next) break;
      if (length === null) this.push(this.rest.subarray(0, next));
      else this.pushText(this.rest.toString("latin1", end + END.length, next - END.length));
      this.rest = this.rest.subarray(next);
    }
    done();
  }

  private pushText(text: string): void {
    // A port has a string of its own behind that of its host, or stands in a message: `+switch-master NAME HOST PORT HOST PORT`.
    const told =
      this.ports.get(`${this.before} ${text}`) ??
      // Without the lookbehind, matching takes quadratic time on a long word, which a client can send with PING.
      text.replaceAll(
        /(?<!\S)(\S+)([ :])(\d+)(?!\S)/g,
        (all, host: string, between: string, port: string) => {
          const old = this.ports.get(`${host} ${port}`);
          return old === undefined ? all : `${host}${between}${old}`;
        },
      );
    // Between them, in the table of an instance, is the word `port`.
    if (text !== "port") this.before = text;
    this.push(Buffer.from(`$${told.length}\r\n${told}\r\n`, "latin1"));
  }
}
