import { expect, it, onTestFinished } from "vitest";
import { connectNode } from "../../../src/engine/context.ts";
import { collectDiagnostics } from "../../../src/features/diagnostics/doctor/collect/collect-diagnostics.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

it("measures the cost of a handshake only on a node with many TLS clients and no limit for handshakes", async () => {
  const cluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 1 }\nsecurity: on\n");
  onTestFinished(() => cluster.destroy());
  const [master] = cluster.topology.redis.nodes;
  for (let count = 0; count < 100; count++) {
    const client = await connectNode(cluster.ctx, master, 20_000);
    onTestFinished(() => client.close());
  }

  const { nodes } = (await collectDiagnostics(cluster.ctx)).diagnostics;

  const hasLimit = nodes.some(({ settings }) => "max-new-tls-connections-per-cycle" in settings);
  const measured = nodes.filter(({ handshakeMs }) => (handshakeMs ?? 0) > 0).map(({ node }) => node);
  expect(measured).toEqual(hasLimit ? [] : [master.id]);
});
