import { connect, type TcpNetConnectOpts } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { withCachedSecureContext } from "./socket-connector.ts";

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
  const unverified = { rejectUnauthorized: false, checkServerIdentity: () => undefined };
  const socket =
    tls === null
      ? connect(options)
      : connectTls({ ...options, ...withCachedSecureContext(tls), ...unverified });
  return new Promise((resolve) => {
    socket.once("connect", () => {
      resolve(null);
      if (tls === null) socket.destroy();
      else socket.setTimeout(HANDSHAKE_TIMEOUT_MS).unref().resume();
    });
    socket.once("secureConnect", () => socket.end());
    // Node.js runs timers before I/O callbacks. If this process has stalled, the result may already be waiting.
    socket.on("timeout", () => setImmediate(() => socket.destroy(new Error("the connection timed out"))));
    socket.on("error", resolve);
  });
}
