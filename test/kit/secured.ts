import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTcp } from "node:net";
import { until } from "../../src/clock.ts";
import { OPEN } from "../../src/redis/access.ts";
import { connect, type ConnectOptions } from "../../src/redis/client.ts";
import { RedisError } from "../../src/redis/redis-error.ts";
import { dial, type ClusterNode, type Dialled } from "../../src/topology/model.ts";
import type { LiveCluster } from "./live-cluster.ts";

/** A node's answer to a command of somebody: the reply, or the words of the refusal. */
export async function answerTo(
  node: Dialled,
  way: Partial<ConnectOptions>,
  command: [string, ...string[]] = ["PING"],
): Promise<string> {
  try {
    const redis = await connect({ ...dial(node), ...way, deadlineMs: 2_000 });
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

/** A port's answer to a command in plain text, until it closes; "" when it says nothing that is text. */
export function plainTextTo({ reach }: ClusterNode): Promise<string> {
  return new Promise((resolve) => {
    const socket = connectTcp(reach.port, reach.host);
    let said = "";
    socket.setEncoding("latin1").on("data", (text: string) => (said += text));
    socket.on("error", () => resolve(said));
    socket.on("close", () => resolve(said));
    socket.write("PING\r\nINFO\r\n");
    socket.setTimeout(2_000, () => socket.destroy());
  });
}

/** Every password and private key that the cluster has. */
export function secretsOf({ topology }: LiveCluster): string[] {
  const read = (dir: string, only: RegExp) =>
    readdirSync(join(topology.stateDir, dir))
      .filter((name) => only.test(name))
      .map((name) => readFileSync(join(topology.stateDir, dir, name), "utf8").trim());
  const keys = read("tls", /\.key$/).map((pem) => pem.split("\n")[1] ?? "");
  return [...read("secrets", /./), ...keys];
}

/** Where the Sentinel at this address says that the master is. */
export async function toldAt(
  { reach }: Dialled,
  name: string,
  access = OPEN,
): Promise<{ host: string; port: number }> {
  const sentinel = await connect({ ...access, ...reach, deadlineMs: 3_000 });
  const reply = await sentinel
    .call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
    .finally(() => sentinel.close());
  const [host, port] = reply as [string, string];
  return { host, port: Number(port) };
}

/** Resolves once the steward leads on from an old address. */
export async function isLedOn(node: Dialled, access = OPEN): Promise<void> {
  const answers = async () => (await answerTo(node, access)) === "PONG";
  if (await until(answers, { deadlineMs: 20_000, everyMs: 100 })) return;
  throw new Error(`nobody leads on from ${node.port}: ${await answerTo(node, access)}`);
}
