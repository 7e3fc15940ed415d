import { connect, type Socket } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { dial } from "../../src/topology/model.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

/** An answer repeats the name, and may have 8 MB. */
const NAME = "x".repeat(7 * 1024 * 1024);
const shared = sharedCluster(() =>
  LiveCluster.started("security: { auth: acl }\nsupervise: { restrictApplication: on }\n", { steward: true }),
);

/** Waits for the answer: who has too many under way is ended for that. */
async function subscribe(socket: Socket, channel: string): Promise<void> {
  const before = socket.bytesRead;
  socket.write(`*2\r\n$9\r\nSUBSCRIBE\r\n$${channel.length}\r\n${channel}\r\n`);
  const isDone = async () => socket.closed || socket.bytesRead - before >= channel.length;
  await until(isDone, { deadlineMs: 20_000, everyMs: 5 });
}

it("with restrictApplication, an application cannot fill the memory of a Sentinel's machine with names of channels", async () => {
  const cluster = shared();
  await cluster.settled();
  const { host, port } = dial(cluster.topology.sentinel.nodes[0]);
  const { username, password } = cluster.ctx.accessOf("application");
  const socket = connect(port, host)
    .on("error", () => {})
    .resume();
  onTestFinished(() => void socket.destroy());
  socket.write(`AUTH ${username} ${password}\r\n`);
  for (let count = 100; count < 200 && !socket.closed; count += 1) await subscribe(socket, `${count}${NAME}`);
  expect(await until(async () => socket.closed, { deadlineMs: 20_000 }), cluster.logs()).toBe(true);
  const isTold = async () => cluster.logs().includes("connections of app that had subscribed");
  expect(await until(isTold, { deadlineMs: 10_000 }), cluster.logs()).toBe(true);
});
