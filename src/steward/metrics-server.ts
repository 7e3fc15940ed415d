import { createServer, type Server } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { getErrorCode, describeError } from "../errors.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits, type HttpHandler } from "../operations/http-limits.ts";
import { isLoopback } from "../topology/names.ts";
import { isInSubnet } from "../topology/subnet.ts";

/** Per address. A Prometheus server needs one. */
const MAX_CONNECTIONS = 32;

/** Allowed to ask: this machine, and the containers of the nodes' own network. */
export interface MetricsServerOptions {
  /** Addresses to listen on, as they are now: a network may come later. */
  hosts: () => readonly string[];
  port: number;
  /** Let in beside loopback, as `172.28.0.0/24`; null: nobody. */
  subnet: string | null;
}

/** Serves `/metrics`. An address that cannot be had (a network that is not there yet) is tried again at `retry`. */
export class MetricsServer {
  private readonly servers = new Map<string, Server>();
  private readonly reported = new Set<string>();
  /** Why nobody can ask at an address. */
  private readonly listenErrors = new Map<string, string>();

  constructor(
    private readonly options: MetricsServerOptions,
    private readonly render: () => Promise<string>,
    private readonly report: (line: string) => void,
    /** The owner of a port of this machine, or null. */
    private readonly describePortOwner: (port: number) => string | null = () => null,
  ) {}

  /** Listens wherever it does not yet. */
  ensureListening(): void {
    for (const host of this.options.hosts()) if (!this.servers.has(host)) this.listen(host);
  }

  /** Why it is not served everywhere that it should be; null when it is. */
  getListenError(): string | null {
    return [...this.listenErrors.values()][0] ?? null;
  }

  close(): void {
    for (const server of this.servers.values()) {
      server.close();
      server.closeAllConnections();
    }
    this.servers.clear();
  }

  /** The port in use at an address, for a server that was given none. */
  getPort(host: string): number | null {
    const address = this.servers.get(host)?.address() as AddressInfo | null | undefined;
    return address?.port ?? null;
  }

  private listen(host: string): void {
    const handleRequest: HttpHandler = async (request, response) => {
      if (request.method !== "GET" || request.url !== "/metrics") {
        response.writeHead(404, { "content-type": "text/plain" }).end("only GET /metrics\n");
        return;
      }
      await this.render().then(
        (text) =>
          response.writeHead(200, { "content-type": "text/plain; version=0.0.4; charset=utf-8" }).end(text),
        (error: unknown) => response.writeHead(500).end(`${describeError(error)}\n`),
      );
    };
    const server = createServer(HTTP_SERVER_OPTIONS);
    // The address of a bridge is this machine's, so a neighbour on the network could send packets to it.
    server.on("connection", (socket: Socket) => {
      if (!this.isClientAllowed(socket.remoteAddress ?? "")) socket.destroy();
    });
    serveWithLimits(server, MAX_CONNECTIONS, handleRequest);
    server.once("error", (error) => {
      this.servers.delete(host);
      const owner = getErrorCode(error) === "EADDRINUSE" ? this.describePortOwner(this.options.port) : null;
      this.recordListenError(host, owner === null ? describeError(error) : `${owner} has that port`);
    });
    server.once("listening", () => this.listenErrors.delete(host));
    this.servers.set(host, server);
    server.listen({ host, port: this.options.port });
    server.unref();
  }

  /** Once, however often it is tried. */
  private recordListenError(host: string, reason: string): void {
    const message = `figures are not served at ${host}:${this.options.port}: ${reason}`;
    this.listenErrors.set(host, message);
    if (!this.reported.has(message)) this.report(message);
    this.reported.add(message);
  }

  private isClientAllowed(address: string): boolean {
    const { subnet } = this.options;
    const bare = address.replace(/^::ffff:/, "");
    return isLoopback(bare) || (subnet !== null && isInSubnet(subnet, bare));
  }
}
