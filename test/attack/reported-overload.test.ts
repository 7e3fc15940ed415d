import { expect, it, onTestFinished } from "vitest";
import { requirePrometheus } from "../../src/features/monitoring/prometheus-api.ts";
import { connect } from "../../src/redis/connection.ts";
import { getConnectTarget, type RedisNode } from "../../src/config/topology.ts";
import { runVedetteInProcess } from "../support/cli.ts";
import { SHORT_DOWN_AFTER_YAML, type LiveCluster } from "../support/live-cluster.ts";
import { createMonitoredCluster } from "../support/clusters/monitored-cluster.ts";
import { waitFor } from "../support/wait-timeout.ts";

const YAML = `redis: { port: BASE, replicas: 2, config: { lua-time-limit: 1000 } }\n${SHORT_DOWN_AFTER_YAML}security: { auth: acl }\n`;

async function callAsApplication(cluster: LiveCluster, node: RedisNode, ...command: [string, ...string[]]) {
  const app = await connect({
    ...getConnectTarget(node),
    ...cluster.ctx.getAccess("application"),
    timeoutMs: 60_000,
  });
  return app.call(...command).finally(() => app.close());
}

/** Waits until Prometheus fires the alert for the finding about `node` ("" for the whole cluster). */
async function expectOverloadAlert(cluster: LiveCluster, node: string): Promise<void> {
  const query = `ALERTS{alertname="VedetteFindingError", alertstate="firing", code="APPLICATION_OVERLOAD", node="${node}"}`;
  const isFiring = async () => (await (await requirePrometheus(cluster.ctx)).query(query)).length > 0;
  await waitFor(`a result for ${query}`, isFiring, {
    timeoutMs: 60_000,
    intervalMs: 200,
    describeState: () => cluster.collectLogs(),
  });
}

it("by default, endless scripts and a large script cache raise a finding and an alert, and the application keeps its scripts", async () => {
  const cluster = await createMonitoredCluster(0.01, "", YAML);
  onTestFinished(() => cluster.destroy());
  await cluster.up({ supervisor: true });
  await cluster.waitForConvergence();
  const { nodes } = cluster.topology.redis;

  await Promise.allSettled(
    nodes.map((node) => callAsApplication(cluster, node, "EVAL", "while true do end", "0")),
  );
  await expectOverloadAlert(cluster, "");
  await cluster.waitForConvergence();
  for (const node of nodes) expect(await callAsApplication(cluster, node, "EVAL", "return 1", "0")).toBe(1);
  const health = await runVedetteInProcess(cluster.dir, "health");
  expect(health).toMatchObject({ code: 1, out: expect.stringContaining("APPLICATION_OVERLOAD") });

  const [node] = nodes;
  let sha = "";
  for (let count = 0; count < 12; count += 1) {
    const script = `--${count}${"x".repeat(8 * 2 ** 20)}`;
    sha = String(await callAsApplication(cluster, node, "SCRIPT", "LOAD", script));
  }
  await expectOverloadAlert(cluster, node.id);
  expect(await callAsApplication(cluster, node, "SCRIPT", "EXISTS", sha)).toEqual([1]);
});
