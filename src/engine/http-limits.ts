import type { IncomingMessage, Server, ServerOptions, ServerResponse } from "node:http";
import type { Socket } from "node:net";

/**
 * The time that a client has to finish the TLS handshake, and then to send each request including its body.
 */
const RECEIVE_TIMEOUT_MS = 10_000;
const MAX_HEADERS = 100;

/** Options for creating a server that is passed to `serveWithLimits`. */
export const HTTP_SERVER_OPTIONS = {
  handshakeTimeout: RECEIVE_TIMEOUT_MS,
  headersTimeout: RECEIVE_TIMEOUT_MS,
  requestTimeout: RECEIVE_TIMEOUT_MS,
  connectionsCheckingInterval: 5_000,
  // Node.js would answer these requests itself, which bypasses the limit on pipelining.
  requireHostHeader: false,
} satisfies ServerOptions & { handshakeTimeout: number };

/** Handles a request. Resolves when the work has finished, which may be after the client disconnected. */
export type HttpHandler = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

/**
 * Installs `handle` on an HTTP or HTTPS server and bounds the resources that clients can consume.
 *
 * - At most `maxConnections` are open. A new connection replaces the oldest one that is not waiting for a
 *   response, so idle or slow clients cannot lock out health checks.
 * - A connection has one running request and at most one waiting request. Deeper pipelining closes it.
 * - At most twice `maxConnections` handlers run, including those of disconnected clients. Further requests get 503.
 */
export function serveWithLimits(server: Server, maxConnections: number, handle: HttpHandler): void {
  const running = new Map<IncomingMessage, string>();
  const pipelining = new WeakSet<Socket>();
  const run = (request: IncomingMessage, response: ServerResponse) => {
    const { socket } = request;
    pipelining.delete(socket);
    if (socket.destroyed) return;
    if (running.size >= 2 * maxConnections)
      return void response.writeHead(503, { connection: "close" }).end("too many requests in progress\n");
    running.set(request, formatEndpoints(socket));
    handle(request, response)
      .catch(() => response.destroy())
      .finally(() => running.delete(request));
  };
  const admit = (request: IncomingMessage, response: ServerResponse) => {
    // Node.js assigns the socket to a response once the previous response has been sent.
    if (response.socket !== null) return run(request, response);
    if (pipelining.has(request.socket)) return abortConnection(request.socket);
    pipelining.add(request.socket);
    response.once("socket", () => run(request, response));
  };
  server.maxHeadersCount = MAX_HEADERS;
  server.on("request", admit).on("checkExpectation", admit);
  limitConnections(server, maxConnections, running);
}

/**
 * Keeps at most `max` connections open by evicting the oldest one that is not waiting for a response.
 * @param running the requests in progress, with the endpoints of their connections
 */
function limitConnections(server: Server, max: number, running: ReadonlyMap<IncomingMessage, string>): void {
  // The open connections, oldest first.
  const open = new Map<Socket, string>();
  server.on("connection", (socket: Socket) => {
    if (socket.destroyed) return;
    open.set(socket, formatEndpoints(socket));
    socket.once("close", () => open.delete(socket));
    if (open.size <= max) return;
    const received = [...running].filter(([request]) => request.complete);
    const busy = new Set(received.map(([, endpoints]) => endpoints));
    const [evicted] = [...open].find(([, endpoints]) => !busy.has(endpoints)) ?? [socket];
    open.delete(evicted);
    evicted.destroy();
  });
}

/** Identifies a connection. With TLS, a request and the `connection` event have different socket objects. */
function formatEndpoints({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/**
 * Closes the connection and stops its HTTP parser. After `destroy()` alone, Node.js still allocates a request
 * and a response for everything in the 64 KB that it has already read: thousands of objects per connection.
 * There is no public API for this. Returning -1 from `onIncoming` is a parse error (lib/_http_common.js).
 */
function abortConnection(socket: Socket & { parser?: { onIncoming: () => number } | null }): void {
  if (socket.parser) socket.parser.onIncoming = () => -1;
  socket.destroy();
}
