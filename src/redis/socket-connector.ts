import { connect as connectPlain, type Socket } from "node:net";
import {
  connect as connectTls,
  createSecureContext,
  type ConnectionOptions,
  type SecureContext,
} from "node:tls";
import { AbstractConnector } from "ioredis";

/** The target of a Redis connection and how to reach it. */
export interface ConnectionTarget {
  /** The node's advertised host. The connection reports it even if it connects through `via` or `path`. */
  host: string;
  port: number;
  /**
   * The address to connect to if the advertised one is not reachable from this host, such as a port that
   * Docker publishes.
   */
  via?: { host: string; port: number };
  /** The path of a Unix socket to use instead of the address. */
  path?: string;
  /** Enables TLS with these `node:tls` options. `{}` trusts the system's CAs. */
  tls?: ConnectionOptions | null;
}

/** The idle time after which TCP checks that the peer of a kept connection still knows it, in ms. Its host may have rebooted. */
export const KEEPALIVE_MS = 1_000;

const secureContextCache = new WeakMap<ConnectionOptions, SecureContext>();

/**
 * Returns the TLS options with a cached secure context. Otherwise, Node.js parses the certificates and key
 * for every connection. That takes longer than the handshake, and a switchover opens a dozen connections
 * while clients wait.
 */
export function withCachedSecureContext(tls: ConnectionOptions): ConnectionOptions {
  const secureContext = tls.secureContext ?? secureContextCache.get(tls) ?? createSecureContext(tls);
  secureContextCache.set(tls, secureContext);
  return { ...tls, secureContext };
}

/**
 * An ioredis connector that handles every socket error, whereas the default connector handles only the first.
 * A TLS socket can emit two: it rejects an expired certificate, and then the server sends an alert
 * (`_emitTLSError` in Node.js). An unhandled second error would crash the process.
 */
export class SocketConnector extends AbstractConnector {
  constructor(
    private readonly target: ConnectionTarget,
    lingerMs: number,
  ) {
    super(lingerMs);
  }

  async connect(): Promise<Socket> {
    const { host, port, via = { host, port }, path, tls } = this.target;
    const endpoint = path === undefined ? via : { path };
    const socket = tls
      ? connectTls({ ...endpoint, ...withCachedSecureContext(tls) })
      : connectPlain(endpoint);
    socket.on("error", (error) => (this.firstError ??= error));
    this.connecting = true;
    this.stream = socket;
    return socket;
  }
}
