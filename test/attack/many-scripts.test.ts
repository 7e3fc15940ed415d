import { expect, it } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { connect } from "../../src/redis/connection.ts";
import { getConnectTarget } from "../../src/config/topology.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";

const MB = 1024 * 1024;
const shared = useSharedCluster(() =>
  LiveCluster.createAndStart(
    "security: on\nsupervisor: { restrictApplication: on }\nredis: { port: BASE, replicas: 1 }\n",
    { supervisor: true },
  ),
);

it("with restrictApplication, flushes the script cache when an application fills it", async () => {
  const cluster = shared();
  await cluster.waitForConvergence();
  for (const node of cluster.topology.redis.nodes) {
    const app = await connect({
      ...getConnectTarget(node),
      ...cluster.ctx.getAccess("application"),
      timeoutMs: 10_000,
    });
    for (let count = 0; count < 12; count += 1)
      await app.call("SCRIPT", "LOAD", `--${count}${"x".repeat(8 * MB)}`);
    const getScriptMemory = async () =>
      Number(/^used_memory_scripts:(\d+)/m.exec(String(await app.call("INFO", "memory")))?.[1]);
    const isFlushed = async () => (await getScriptMemory()) < 64 * MB;
    expect(await pollUntil(isFlushed, { timeoutMs: 20_000, intervalMs: 200 }), node.id).not.toBeNull();
    app.close();
  }
});
