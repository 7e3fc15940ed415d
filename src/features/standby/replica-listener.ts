import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, isIPv6, type AddressInfo, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { isSameSecret } from "../../base/secret-comparison.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { getTlsFiles } from "../../config/settings/security-settings.ts";
import type { RedisNode, Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { AofScanner, getCommandName } from "../../data/commands/aof-scanner.ts";

/** A replica's `PSYNC`, which has not been answered yet. */
export interface SyncRequest {
  socket: Socket;
  replId: string;
  /** The offset of the last byte that the replica has applied. */
  offset: number;
}

const MAX_HANDSHAKE_BYTES = 16 * 1024;
const HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * The `REPLCONF` options that bind the master to nothing. A replica continues without any other one, as with an older master, but would
 * rely on it after `OK`: with `compression` (Redis 8.10), it decompresses the stream.
 */
const HARMLESS_OPTIONS = new Set(["listening-port", "ip-address", "capa", "version"]);

/** Listens on a free port for the fed node, and passes on each `PSYNC` that follows the replication password. */
export async function listenForReplica(
  { topology, secrets }: Context,
  node: RedisNode,
  onRequest: (request: SyncRequest) => void,
): Promise<{ address: Address; server: Server }> {
  const password = secrets.passwords?.replication ?? null;
  const accept = (socket: Socket): void => runHandshake(socket, { password, port: node.port }, onRequest);
  const { tls } = topology.security;
  const files = tls && getTlsFiles(tls, node.id);
  const server =
    files === null
      ? createServer(accept)
      : createTlsServer(
          {
            ca: readFileSync(files.ca),
            cert: readFileSync(files.cert),
            key: readFileSync(files.key),
            requestCert: tls?.clients === "required",
            handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
          },
          accept,
        );
  const host = await findListenHost(topology, node);
  await once(server.listen({ host, port: 0 }), "listening");
  return { address: { host, port: (server.address() as AddressInfo).port }, server };
}

/** Returns the loopback address, unless the node has a network of its own. Connecting a UDP socket only looks up the route. */
async function findListenHost({ runtime }: Topology, { host, port }: RedisNode): Promise<string> {
  if (!RUNTIME_TRAITS[runtime].hasAddressPerNode) return "127.0.0.1";
  await using socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  socket.connect(port, host);
  await once(socket, "connect");
  return socket.address().address;
}

/** Answers what a replica sends before `PSYNC` (syncWithMaster in the Redis source). */
function runHandshake(
  socket: Socket,
  expected: { password: string | null; port: number },
  onRequest: (request: SyncRequest) => void,
): void {
  let [isAuthenticated, isExpectedNode] = [expected.password === null, false];
  const timer = setTimeout(() => socket.destroy(), HANDSHAKE_TIMEOUT_MS);
  const onCommand = ({ argv }: { argv: Buffer[] }): void => {
    const [name, args] = [getCommandName({ argv }), argv.slice(1).map(String)];
    if (name === "auth") isAuthenticated ||= isSameSecret(args.at(-1) ?? "", expected.password ?? "");
    // Another cluster's node may still connect to this port, if its own feeder has had it.
    if (name === "replconf" && args[0] === "listening-port")
      isExpectedNode = Number(args[1]) === expected.port;
    if (name === "ping") socket.write("+PONG\r\n");
    else if (
      isAuthenticated &&
      name === "replconf" &&
      !args.every((arg, i) => i % 2 === 1 || HARMLESS_OPTIONS.has(arg))
    )
      socket.write("-ERR Unrecognized REPLCONF option\r\n");
    else if (isAuthenticated && (name === "auth" || name === "replconf")) socket.write("+OK\r\n");
    else if (isAuthenticated && isExpectedNode && name === "psync") {
      clearTimeout(timer);
      socket.off("data", onData).resume(); // The node's INFO has everything that its acknowledgments say.
      onRequest({ socket, replId: args[0] ?? "", offset: Number(args[1]) - 1 });
    } else socket.end("-NOAUTH only the standby's node may replicate from this port\r\n");
  };
  const scanner = new AofScanner({ maxArgBytes: Infinity, onCommand });
  const onData = (chunk: Buffer): void => {
    if (socket.bytesRead > MAX_HANDSHAKE_BYTES || scanner.parseError !== null) socket.destroy();
    else scanner.push(chunk);
  };
  socket.on("data", onData).on("error", () => socket.destroy());
  socket.once("close", () => clearTimeout(timer));
}
