import { connect, type Socket } from "node:net";
import { it, onTestFinished } from "vitest";
import { getConnectTarget } from "../../src/config/topology.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { waitFor } from "../support/wait-timeout.ts";

/**
 * A 7 MB channel name. The `SUBSCRIBE` reply repeats the name and must stay below the 8 MB output buffer
 * limit.
 */
const LONG_CHANNEL_NAME = "x".repeat(7 * 1024 * 1024);
const shared = useSharedCluster(() =>
  LiveCluster.createAndStart("security: { auth: acl }\n", {
    supervisor: true,
  }),
);

/**
 * Subscribes and waits for the reply, because Sentinel disconnects a client that has too many pending
 * replies.
 */
async function subscribe(socket: Socket, channel: string): Promise<void> {
  const before = socket.bytesRead;
  socket.write(`*2\r\n$9\r\nSUBSCRIBE\r\n$${channel.length}\r\n${channel}\r\n`);
  const isDone = async () => socket.closed || socket.bytesRead - before >= channel.length;
  await waitFor("the Sentinel to confirm the subscription or close the connection", isDone, {
    timeoutMs: 20_000,
    intervalMs: 5,
    describeState: () => `${socket.bytesRead - before} bytes received`,
  });
}

it("reports an application that fills a Sentinel's memory with channel names", async () => {
  const cluster = shared();
  await cluster.waitForConvergence();
  const { host, port } = getConnectTarget(cluster.topology.sentinel.nodes[0]);
  const { username, password } = cluster.ctx.getAccess("application");
  const socket = connect(port, host)
    .on("error", () => {})
    .resume();
  onTestFinished(() => void socket.destroy());
  socket.write(`AUTH ${username} ${password}\r\n`);
  for (let count = 100; count < 200 && !socket.closed; count += 1)
    await subscribe(socket, `${count}${LONG_CHANNEL_NAME}`);
  await cluster.waitFor("the overload is recorded", ({ overloads }) =>
    (overloads ?? []).some(({ cause }) => cause === "sentinel-memory"),
  );
});
