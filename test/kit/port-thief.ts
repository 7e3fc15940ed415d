import { readFileSync } from "node:fs";
import { once } from "node:events";
import { join } from "node:path";
import { createServer } from "node:tls";
import { until } from "../../src/clock.ts";
import { requireNode } from "../../src/operations/context.ts";
import { connect } from "../../src/redis/client.ts";
import { listenError } from "../../src/runtimes/state/ports.ts";
import { dial } from "../../src/topology/model.ts";
import { FalseMaster } from "./false-master.ts";
import { powersOf, waysFrom, type Way } from "./intruder.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { Neighbour } from "./neighbour.ts";
import { waitFor } from "./wait-timeout.ts";

const DEADLINE = { deadlineMs: 30_000, everyMs: 100 };
const THIEF = { username: "thief", password: "any" };

/** The ways in of another user who takes the port of a replica that is down, and makes the most of what he is told there. */
export async function takenPorts(cluster: LiveCluster): Promise<Way[]> {
  const victim = cluster.redis().at(-1) ?? "";
  await cluster.kill(victim);
  const { port } = requireNode(cluster.topology, victim);
  // A killed server counts as stopped once its main thread has exited, but its sockets stay open until its last thread exits.
  const isFree = async () => (await listenError({ host: "127.0.0.1", port })) === null;
  await waitFor(`${victim} to release port ${port}`, isFree, DEADLINE);
  if (cluster.topology.security.tls !== null) return heardInTls(cluster, port);
  const neighbour = await Neighbour.at(port);
  try {
    const told = () => Promise.resolve(waysFrom(cluster, neighbour.heard().join("")));
    if (cluster.topology.security.auth === "off") return await told();
    const ways = await until(async () => ((await told()).length > 0 ? told() : null), DEADLINE);
    return ways === null ? [] : await exploited(cluster, ways);
  } finally {
    await neighbour.stop();
  }
}

/** An attacker who may have a node follow his own server may have it do anything. */
async function exploited(cluster: LiveCluster, ways: Way[]): Promise<Way[]> {
  const powers = await powersOf(cluster, ways);
  if (!powers.includes("move the master") || powers.includes("administer")) return ways;
  const master = await FalseMaster.saying("ACL", "SETUSER", "thief", "on", "nopass", "~*", "&*", "+@all");
  try {
    const node = requireNode(cluster.topology, cluster.redis()[1] ?? "");
    const order = async (way: Way) => {
      const redis = await connect({ ...dial(node), ...way, deadlineMs: 3_000 });
      await redis.call("SLAVEOF", "127.0.0.1", master.port).finally(() => redis.close());
    };
    await Promise.allSettled(ways.map(order));
    const isIn = async () => (await powersOf(cluster, [THIEF])).includes("administer") || null;
    await until(isIn, DEADLINE);
    return [...ways, THIEF];
  } finally {
    master.close();
  }
}

/** With the best certificate that somebody else may have: an application's. Nobody may say a word to him. */
async function heardInTls(cluster: LiveCluster, port: number): Promise<Way[]> {
  const read = (name: string) => readFileSync(join(cluster.topology.stateDir, "tls", name));
  let heard = "";
  let visitors = 0;
  const server = createServer({ cert: read("client.crt"), key: read("client.key") }, (socket) => {
    socket
      .on("error", () => {})
      .on("data", (bytes) => {
        heard += bytes.toString("latin1");
        socket.write("+OK\r\n");
      });
  });
  server.on("connection", () => void visitors++).on("tlsClientError", () => {});
  server.listen(port, "127.0.0.1");
  await once(server, "listening");
  try {
    // Each Sentinel, and each of them again: all have seen the certificate.
    const all = 2 * cluster.sentinels().length;
    if ((await until(async () => visitors >= all || null, DEADLINE)) === null)
      throw new Error(`${visitors} came to the port of a node that is down`);
    return waysFrom(cluster, heard);
  } finally {
    server.close();
  }
}
