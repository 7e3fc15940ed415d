import { createServer, type Server } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { getErrorCode, describeError } from "../../base/errors.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits, type HttpHandler } from "../../engine/http-limits.ts";
import { isLoopback } from "../../config/names-and-addresses.ts";
import { isInSubnet } from "../../config/docker-subnet.ts";

/** Connection limit per listen address. A Prometheus server needs one connection. */
const MAX_CONNECTIONS = 32;
/**
 * How long the description of the port's owner is reused, in ms. The lookup blocks the event loop while it scans
 * all processes, and the supervisor tries to listen again after every observation.
 */
const PORT_OWNER_TTL_MS = 60_000;

/**
 * Where the metrics server listens and which clients it accepts: this host and the containers in the nodes'
 * network.
 */
export interface MetricsServerOptions {
  /** Returns the current addresses to listen on. A Docker network may be created later. */
  hosts: () => readonly string[];
  port: number;
  /** The subnet that is accepted in addition to loopback, such as `172.28.0.0/24`; null for loopback only. */
  subnet: string | null;
}

/**
 * Serves `/metrics` over HTTP. An unavailable address, such as that of a network that does not exist yet, is
 * retried by `MetricsServer.ensureListening`.
 */
export class MetricsServer {
  private readonly servers = new Map<string, Server>();
  private readonly reported = new Set<string>();
  /** The listen error for each unavailable address. */
  private readonly listenErrors = new Map<string, string>();
  private portOwner: { description: string | null; foundAt: number } | null = null;

  constructor(
    private readonly options: MetricsServerOptions,
    private readonly render: () => Promise<string>,
    private readonly report: (line: string) => void,
    /** Describes the process that holds a local port, or returns null. */
    private readonly describePortOwner: (port: number) => string | null = () => null,
  ) {}

  /** Starts listening on every address that is not served yet. */
  ensureListening(): void {
    for (const host of this.options.hosts()) if (!this.servers.has(host)) this.listen(host);
  }

  /** Returns the error for the first address that is not served, or null if all are. */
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

  /** Returns the port in use on an address, which is needed when the server was configured with port 0. */
  getPort(host: string): number | null {
    const address = this.servers.get(host)?.address() as AddressInfo | null | undefined;
    return address?.port ?? null;
  }

  private listen(host: string): void {
    const handleRequest: HttpHandler = async (request, response) => {
      if (request.method !== "GET" || request.url !== "/metrics") {
        response.writeHead(404, { "content-type": "text/plain" }).end("only GET /metrics is supported\n");
        return;
      }
      await this.render().then(
        (text) =>
          response.writeHead(200, { "content-type": "text/plain; version=0.0.4; charset=utf-8" }).end(text),
        (error: unknown) => response.writeHead(500).end(`${describeError(error)}\n`),
      );
    };
    const server = createServer(HTTP_SERVER_OPTIONS);
    // A bridge address belongs to this host, so other hosts on the network could send packets to it.
    server.on("connection", (socket: Socket) => {
      if (!this.isClientAllowed(socket.remoteAddress ?? "")) socket.destroy();
    });
    serveWithLimits(server, MAX_CONNECTIONS, handleRequest);
    server.once("error", (error) => {
      this.servers.delete(host);
      const owner = getErrorCode(error) === "EADDRINUSE" ? this.getPortOwner() : null;
      this.recordListenError(host, owner === null ? describeError(error) : `the port is in use by ${owner}`);
    });
    server.once("listening", () => this.listenErrors.delete(host));
    this.servers.set(host, server);
    server.listen({ host, port: this.options.port });
    server.unref();
  }

  private getPortOwner(): string | null {
    const now = performance.now();
    if (this.portOwner === null || now - this.portOwner.foundAt > PORT_OWNER_TTL_MS)
      this.portOwner = { description: this.describePortOwner(this.options.port), foundAt: now };
    return this.portOwner.description;
  }

  /** Records a listen error and reports it only once across retries. */
  private recordListenError(host: string, reason: string): void {
    const message = `cannot serve metrics on ${host}:${this.options.port}: ${reason}`;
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
