import { connect, type Socket, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { KEEPALIVE_MS, withCachedSecureContext } from "./socket-connector.ts";

/** How long a probe's TLS handshake may stall, in ms. The caller does not wait for it. */
const HANDSHAKE_TIMEOUT_MS = 5_000;

/**
 * Connects to an address and disconnects again. Returns the error, or null as soon as the kernel has accepted the
 * connection.
 *
 * @param tls required for a TLS port, because its server logs an error for each connection without a complete handshake.
 *   The probe sends no data, so it does not verify the server.
 */
export function probeConnect(
  options: TcpNetConnectOpts,
  tls: ConnectionOptions | null = null,
): Promise<Error | null> {
  const socket = openProbeSocket(options, tls);
  socket.once("connect", () => {
    if (tls === null) socket.destroy();
    else socket.setTimeout(HANDSHAKE_TIMEOUT_MS).unref().resume();
  });
  socket.once("secureConnect", () => socket.end());
  return waitUntilAccepted(socket);
}

/**
 * Probes like `probeConnect`, but keeps each connection. A server whose connection is still open has not exited, so it
 * needs no other handshake. The connections do not keep the process alive.
 */
export class KeptConnectProbes {
  private readonly resultByAddress = new Map<string, Promise<Error | null>>();

  constructor(private readonly tls: ConnectionOptions | null) {}

  probe(options: TcpNetConnectOpts): Promise<Error | null> {
    const address = `${options.host}:${options.port}`;
    const kept = this.resultByAddress.get(address);
    if (kept !== undefined) return kept;
    const socket = openProbeSocket(options, this.tls);
    const result = waitUntilAccepted(socket);
    const forget = () => this.resultByAddress.get(address) === result && this.resultByAddress.delete(address);
    socket.once("connect", () => socket.setTimeout(0).setKeepAlive(true, KEEPALIVE_MS).unref().resume());
    for (const event of ["error", "end", "close"]) socket.once(event, forget);
    this.resultByAddress.set(address, result);
    return result;
  }
}

function openProbeSocket(options: TcpNetConnectOpts, tls: ConnectionOptions | null): Socket {
  const unverified = { rejectUnauthorized: false, checkServerIdentity: () => undefined };
  return tls === null
    ? connect(options)
    : connectTls({ ...options, ...withCachedSecureContext(tls), ...unverified });
}

function waitUntilAccepted(socket: Socket): Promise<Error | null> {
  return new Promise((resolve) => {
    socket.once("connect", () => resolve(null));
    // Node.js runs timers before I/O callbacks. If this process has stalled, the result may already be waiting.
    socket.on("timeout", () =>
      setImmediate(() => socket.timeout !== 0 && socket.destroy(new Error("the connection timed out"))),
    );
    socket.on("error", resolve);
  });
}
