import { createServer, type Server } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { errorCode, explain } from "../errors.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits, type HttpHandler } from "../operations/http-limits.ts";
import { isLoopback } from "../topology/names.ts";
import { isWithin } from "../topology/subnet.ts";

/** Per address. A Prometheus server needs one. */
const MAX_CONNECTIONS = 32;

/** Allowed to ask: this machine, and the containers of the nodes' own network. */
export interface Audience {
  /** Addresses to listen on, as they are now: a network may come later. */
  hosts: () => readonly string[];
  port: number;
  /** Let in beside loopback, as `172.28.0.0/24`; null: nobody. */
  subnet: string | null;
}

/** Serves `/metrics`. An address that cannot be had (a network that is not there yet) is tried again at `retry`. */
export class MetricsServer {
  private readonly servers = new Map<string, Server>();
  private readonly told = new Set<string>();
  /** Why nobody can ask at an address. */
  private readonly troubles = new Map<string, string>();

  constructor(
    private readonly audience: Audience,
    private readonly render: () => Promise<string>,
    private readonly report: (line: string) => void,
    /** The owner of a port of this machine, or null. */
    private readonly ownerOf: (port: number) => string | null = () => null,
  ) {}

  /** Listens wherever it does not yet. */
  retry(): void {
    for (const host of this.audience.hosts()) if (!this.servers.has(host)) this.listen(host);
  }

  /** Why it is not served everywhere that it should be; null when it is. */
  trouble(): string | null {
    return [...this.troubles.values()][0] ?? null;
  }

  close(): void {
    for (const server of this.servers.values()) {
      server.close();
      server.closeAllConnections();
    }
    this.servers.clear();
  }

  /** The port in use at an address, for a server that was given none. */
  portAt(host: string): number | null {
    const address = this.servers.get(host)?.address() as AddressInfo | null | undefined;
    return address?.port ?? null;
  }

  private listen(host: string): void {
    const answer: HttpHandler = async (request, response) => {
      if (request.method !== "GET" || request.url !== "/metrics") {
        response.writeHead(404, { "content-type": "text/plain" }).end("only GET /metrics\n");
        return;
      }
      await this.render().then(
        (text) =>
          response.writeHead(200, { "content-type": "text/plain; version=0.0.4; charset=utf-8" }).end(text),
        (error: unknown) => response.writeHead(500).end(`${explain(error)}\n`),
      );
    };
    const server = createServer(HTTP_SERVER_OPTIONS);
    // The address of a bridge is this machine's, so a neighbour on the network could send packets to it.
    server.on("connection", (socket: Socket) => {
      if (!this.mayAsk(socket.remoteAddress ?? "")) socket.destroy();
    });
    serveWithLimits(server, MAX_CONNECTIONS, answer);
    server.once("error", (error) => {
      this.servers.delete(host);
      const owner = errorCode(error) === "EADDRINUSE" ? this.ownerOf(this.audience.port) : null;
      this.tell(host, owner === null ? explain(error) : `${owner} has that port`);
    });
    server.once("listening", () => this.troubles.delete(host));
    this.servers.set(host, server);
    server.listen({ host, port: this.audience.port });
    server.unref();
  }

  /** Once, however often it is tried. */
  private tell(host: string, reason: string): void {
    const why = `figures are not served at ${host}:${this.audience.port}: ${reason}`;
    this.troubles.set(host, why);
    if (!this.told.has(why)) this.report(why);
    this.told.add(why);
  }

  private mayAsk(address: string): boolean {
    const { subnet } = this.audience;
    const bare = address.replace(/^::ffff:/, "");
    return isLoopback(bare) || (subnet !== null && isWithin(subnet, bare));
  }
}
