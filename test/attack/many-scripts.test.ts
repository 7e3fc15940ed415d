import { expect, it } from "vitest";
import { evaluateFindings } from "../../src/cluster/evaluate-findings.ts";
import { connect } from "../../src/redis/connection.ts";
import { getConnectTarget } from "../../src/config/topology.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";

const MB = 1024 * 1024;
const shared = useSharedCluster(() =>
  LiveCluster.createAndStart("security: on\nredis: { port: BASE, replicas: 1 }\n", { supervisor: true }),
);

it("reports each node whose script cache an application has filled", async () => {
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
    app.close();
  }
  const overloaded = evaluateFindings(cluster.topology, await cluster.observe())
    .filter(({ code }) => code === "APPLICATION_OVERLOAD")
    .map(({ node }) => node);
  expect(overloaded).toEqual(cluster.topology.redis.nodes.map(({ id }) => id));
});
