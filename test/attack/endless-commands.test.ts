import { expect, it, onTestFinished } from "vitest";
import type { OverloadEvent } from "../../src/cluster/status/maintenance-status.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { requireNode } from "../../src/engine/context.ts";
import { connect } from "../../src/redis/connection.ts";
import { getConnectTarget } from "../../src/config/topology.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../support/live-cluster.ts";
import { startCommandFlood } from "../support/attacks/command-flood.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { waitFor } from "../support/wait-timeout.ts";

const shared = useSharedCluster(() =>
  LiveCluster.createAndStart(`${SHORT_DOWN_AFTER_YAML}security: { auth: acl }\n`, { supervisor: true }),
);

async function waitForOverload(cluster: LiveCluster, expected: OverloadEvent["cause"]): Promise<void> {
  const isRecorded = ({ overloads }: Snapshot) => (overloads ?? []).some(({ cause }) => cause === expected);
  await cluster.waitFor(`the overload ${expected} is recorded`, isRecorded, 120_000);
}

it("reports an application that blocks all nodes with slow commands, and recovers after it stops", async () => {
  const cluster = shared();
  await cluster.waitForConvergence();
  const access = cluster.ctx.getAccess("application");
  const master = requireNode(cluster.topology, await cluster.getMaster());
  const app = await connect({ ...getConnectTarget(master), ...access, timeoutMs: 20_000 });
  const pushCommand = ["RPUSH", "long", ...Array<string>(5_000).fill("x")] satisfies [string, ...string[]];
  await app.callPipelined(Array.from({ length: 400 }, () => pushCommand));
  await app.call("WAIT", 2, 20_000);
  app.close();
  const attacks = cluster.topology.redis.nodes.map((node) =>
    startCommandFlood(getConnectTarget(node), access, "LPOS long y", 3),
  );
  onTestFinished(() => attacks.forEach((each) => each()));
  await cluster.waitFor("all nodes are unresponsive", ({ nodes }) =>
    nodes.every(({ state }) => state !== "up"),
  );
  await waitForOverload(cluster, "blocked-nodes");
  attacks.forEach((each) => each());
  await cluster.waitForConvergence(180_000);
  await cluster.writeReplicated("shop:1", "one");
  const writeAsApplication = async () => {
    const node = requireNode(cluster.topology, await cluster.getMaster());
    const connection = await connect({ ...getConnectTarget(node), ...access, timeoutMs: 2_000 });
    return connection.call("SET", "shop:2", "two").finally(() => connection.close());
  };
  expect(
    await waitFor("the application to write again", () => writeAsApplication().catch(() => null), {
      timeoutMs: 120_000,
      describeState: () => cluster.collectLogs(),
    }),
    cluster.collectLogs(),
  ).toBe("OK");
});

it("reports an application that repeatedly sends endless scripts to all nodes, and recovers after it stops", async () => {
  const cluster = shared();
  await cluster.waitForConvergence();
  const attacks = cluster.topology.redis.nodes.map((node) =>
    startCommandFlood(
      getConnectTarget(node),
      cluster.ctx.getAccess("application"),
      'EVAL "while true do end" 0',
      3,
    ),
  );
  onTestFinished(() => attacks.forEach((each) => each()));
  await cluster.waitFor("all nodes are unresponsive", ({ nodes }) =>
    nodes.every(({ state }) => state !== "up"),
  );
  await waitForOverload(cluster, "endless-scripts");
  attacks.forEach((each) => each());
  await cluster.waitForConvergence(120_000);
  await cluster.writeReplicated("shop:1", "one");
});
