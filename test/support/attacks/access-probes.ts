import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTcp } from "node:net";
import { connect, type ConnectOptions } from "../../../src/redis/connection.ts";
import { RedisError } from "../../../src/redis/redis-error.ts";
import { getConnectTarget, type ClusterNode, type ServerEndpoint } from "../../../src/config/topology.ts";
import type { LiveCluster } from "../live-cluster.ts";

/**
 * Sends a command to a node with the given connection options. Returns the reply as text, or
 * `refused: MESSAGE` on a Redis or connection error.
 */
export async function tryNodeCommand(
  node: ServerEndpoint,
  options: Partial<ConnectOptions>,
  command: [string, ...string[]] = ["PING"],
): Promise<string> {
  try {
    const redis = await connect({ ...getConnectTarget(node), ...options, timeoutMs: 2_000 });
    try {
      return String(await redis.call(...command));
    } finally {
      redis.close();
    }
  } catch (error) {
    if (error instanceof RedisError) return `refused: ${error.message}`;
    throw error;
  }
}

/**
 * Sends PING and INFO to a node without TLS and returns everything received until the connection closes or is
 * idle for 2 s. Returns "" if the node sends nothing.
 */
export function sendPlaintextProbe({ connectAddress }: ClusterNode): Promise<string> {
  return new Promise((resolve) => {
    const socket = connectTcp(connectAddress.port, connectAddress.host);
    let received = "";
    socket.setEncoding("latin1").on("data", (text: string) => (received += text));
    socket.on("error", () => resolve(received));
    socket.on("close", () => resolve(received));
    socket.write("PING\r\nINFO\r\n");
    socket.setTimeout(2_000, () => socket.destroy());
  });
}

/**
 * Returns every password of the cluster and the first base64 line of each private key, so that tests can
 * search output for leaks.
 */
export function listClusterSecrets({ topology }: LiveCluster): string[] {
  const readFiles = (dir: string, pattern: RegExp) =>
    readdirSync(join(topology.stateDir, dir))
      .filter((name) => pattern.test(name))
      .map((name) => readFileSync(join(topology.stateDir, dir, name), "utf8").trim());
  const keys = readFiles("tls", /\.key$/).map((pem) => pem.split("\n")[1] ?? "");
  return [...readFiles("secrets", /./), ...keys];
}
