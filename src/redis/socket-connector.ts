import { connect as connectPlain, type Socket } from "node:net";
import {
  connect as connectTls,
  createSecureContext,
  type ConnectionOptions,
  type SecureContext,
} from "node:tls";
import { AbstractConnector } from "ioredis";

/** Where a connection leads. */
export interface ConnectionTarget {
  /** The address by which the node is known; the connection carries it. */
  host: string;
  port: number;
  /** Where this machine reaches that address, if it is elsewhere: a port that Docker publishes. */
  via?: { host: string; port: number };
  /** A Unix socket, in place of the address. */
  path?: string;
  /** Speaks TLS, with these options of node:tls; `{}` trusts the system's authorities. */
  tls?: ConnectionOptions | null;
}

const secureContextCache = new WeakMap<ConnectionOptions, SecureContext>();

/** Node.js would read certificates and key anew for each connection, which takes longer than its handshake; clients wait for a dozen in a switchover. */
export function withCachedSecureContext(tls: ConnectionOptions): ConnectionOptions {
  const secureContext = tls.secureContext ?? secureContextCache.get(tls) ?? createSecureContext(tls);
  secureContextCache.set(tls, secureContext);
  return { ...tls, secureContext };
}

/**
 * Opens the socket in the place of ioredis, whose own hears of its first error alone. One that speaks TLS may have a second: it refuses an
 * expired certificate, and then the server complains that nobody goes on (`_emitTLSError` of Node.js). Unheard, that ends the process.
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
