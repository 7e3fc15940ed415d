import { expect, it } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { connect } from "../../src/redis/connection.ts";
import { getConnectTarget, type RedisNode } from "../../src/config/topology.ts";
import { runVedetteInProcess } from "../support/cli.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";

// A script occupies a full CPU until the node replies `BUSY`, which takes 5 s by default.
const SHORT_SCRIPT_LIMIT = "redis: { port: BASE, replicas: 2, config: { lua-time-limit: 1000 } }\n";

const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(
    `${SHORT_SCRIPT_LIMIT}${SHORT_DOWN_AFTER_YAML}security: { auth: acl }\nsupervisor: { restrictApplication: on }\n`,
    { supervisor: true },
  ),
);

it("revokes scripting on every node after endless scripts when restrictApplication is on, until acl --allow-scripts is run", async () => {
  const cluster = getCluster();
  await cluster.waitForConvergence();
  const { nodes } = cluster.topology.redis;
  const evalAsApplication = async (node: RedisNode, script: string) => {
    const options = { ...getConnectTarget(node), ...cluster.ctx.getAccess("application"), timeoutMs: 60_000 };
    const app = await connect(options);
    return app.call("EVAL", script, 0).finally(() => app.close());
  };
  const readStatusJson = async () => (await runVedetteInProcess(cluster.dir, "status", "--json")).out;

  await Promise.allSettled(nodes.map((node) => evalAsApplication(node, "while true do end")));
  const isRefused = async () => {
    const results = await Promise.allSettled(nodes.map((node) => evalAsApplication(node, "return 1")));
    return results.every((each) => each.status === "rejected" && /NOPERM/.test(String(each.reason)));
  };
  expect(await pollUntil(isRefused, { timeoutMs: 60_000, intervalMs: 200 }), cluster.collectLogs()).toBe(
    true,
  );
  await cluster.waitForConvergence();
  expect(await readStatusJson()).toContain("SCRIPTS_DISABLED");

  const [node] = nodes;
  await cluster.kill(node.id);
  await cluster.waitForConvergence(); // the supervisor has restarted the node
  await expect(evalAsApplication(node, "return 1")).rejects.toThrow(/NOPERM/);
  const up = await runVedetteInProcess(cluster.dir, "up", "--dry-run");
  expect(up.out).not.toMatch(/user/);

  expect(await runVedetteInProcess(cluster.dir, "acl", "--allow-scripts")).toMatchObject({ code: 0 });
  for (const each of nodes) expect(await evalAsApplication(each, "return 1")).toBe(1);
  expect(await readStatusJson()).not.toContain("SCRIPTS_DISABLED");
});
