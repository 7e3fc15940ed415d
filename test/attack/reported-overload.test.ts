import { expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { prometheusOf } from "../../src/operations/monitoring/prometheus.ts";
import { connect } from "../../src/redis/client.ts";
import { dial, type RedisNode } from "../../src/topology/model.ts";
import { vedetteInline } from "../kit/cli.ts";
import { SHORT_DOWN_AFTER, type LiveCluster } from "../kit/live-cluster.ts";
import { lacks, watchedCluster } from "../kit/watched-cluster.ts";

const YAML = `redis: { port: BASE, replicas: 2, config: { lua-time-limit: 1000 } }\n${SHORT_DOWN_AFTER}security: { auth: acl }\n`;

async function callAsApplication(cluster: LiveCluster, node: RedisNode, ...command: [string, ...string[]]) {
  const app = await connect({ ...dial(node), ...cluster.ctx.accessOf("application"), deadlineMs: 60_000 });
  return app.call(...command).finally(() => app.close());
}

/** Waits until Prometheus fires the alert for the finding about `node` ("" for the whole cluster). */
async function expectOverloadAlert(cluster: LiveCluster, node: string): Promise<void> {
  const query = `ALERTS{alertname="VedetteFindingError", alertstate="firing", code="APPLICATION_OVERLOAD", node="${node}"}`;
  const isFiring = async () => (await (await prometheusOf(cluster.ctx)).query(query)).length > 0;
  expect(await until(isFiring, { deadlineMs: 60_000, everyMs: 200 }), cluster.logs()).toBe(true);
}

it.skipIf(lacks("exporter", "prometheus"))(
  "by default, endless scripts and a large script cache raise a finding and an alert, and the application keeps its scripts",
  async () => {
    const cluster = await watchedCluster(0.01, "", YAML);
    onTestFinished(() => cluster.destroy());
    await cluster.up({ steward: true });
    await cluster.settled();
    const { nodes } = cluster.topology.redis;

    await Promise.allSettled(
      nodes.map((node) => callAsApplication(cluster, node, "EVAL", "while true do end", "0")),
    );
    await expectOverloadAlert(cluster, "");
    await cluster.settled();
    for (const node of nodes) expect(await callAsApplication(cluster, node, "EVAL", "return 1", "0")).toBe(1);
    const health = await vedetteInline(cluster.dir, "health");
    expect(health).toMatchObject({ code: 1, out: expect.stringContaining("APPLICATION_OVERLOAD") });

    const [node] = nodes;
    let sha = "";
    for (let count = 0; count < 12; count += 1) {
      const script = `--${count}${"x".repeat(8 * 2 ** 20)}`;
      sha = String(await callAsApplication(cluster, node, "SCRIPT", "LOAD", script));
    }
    await expectOverloadAlert(cluster, node.id);
    expect(await callAsApplication(cluster, node, "SCRIPT", "EXISTS", sha)).toEqual([1]);
  },
);
