import { expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { connect } from "../../src/redis/client.ts";
import { dial } from "../../src/topology/model.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

const MB = 1024 * 1024;
const shared = sharedCluster(() =>
  LiveCluster.started(
    "security: on\nsupervise: { restrictApplication: on }\nredis: { port: BASE, replicas: 1 }\n",
    { steward: true },
  ),
);

it("with restrictApplication, an application cannot fill the memory of nodes with scripts", async () => {
  const cluster = shared();
  await cluster.settled();
  for (const node of cluster.topology.redis.nodes) {
    const app = await connect({ ...dial(node), ...cluster.ctx.accessOf("application"), deadlineMs: 10_000 });
    for (let count = 0; count < 12; count += 1)
      await app.call("SCRIPT", "LOAD", `--${count}${"x".repeat(8 * MB)}`);
    const scripts = async () =>
      Number(/^used_memory_scripts:(\d+)/m.exec(String(await app.call("INFO", "memory")))?.[1]);
    const isEmptied = async () => (await scripts()) < 64 * MB;
    expect(await until(isEmptied, { deadlineMs: 20_000, everyMs: 200 }), node.id).not.toBeNull();
    app.close();
  }
});
